package main

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
)

func shareCommand(a *app) *cobra.Command {
	var o control.ShareOptions
	var name string
	cmd := &cobra.Command{
		Use:   "share PATH…",
		Short: "Share a file or directory by a ticket, for p2pnode get TICKET",
		Long: "Share files and directories, and print a ticket for each: one line by which others get it, with\n" +
			"p2pnode get TICKET, wherever they are. Peers without the ticket get nothing. - is standard input.\n" +
			"Each run makes a new ticket, which lives until it expires or p2pnode shares rm withdraws it.\n" +
			"A running daemon serves the share. Otherwise this command does until Ctrl-C, and the next daemon\n" +
			"or share serves it again.",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Expires < 0 {
				return usage("--expires %s: it is over", o.Expires)
			}
			incomplete := false
			err := a.serving(cmd.Context(), func(ctx context.Context, b *backend) error {
				a.noteShares(ctx, b, "shared earlier, and served until withdrawn or expired")
				return a.each(ctx, args, func(path string) error {
					vanished, err := a.share(ctx, b, path, name, o)
					incomplete = incomplete || vanished
					return err
				})
			})
			if err == nil && incomplete {
				err = errLeftOut
			}
			return err
		},
	}
	f := cmd.Flags()
	f.DurationVar(&o.Expires, "expires", 0, "end the ticket after this long, such as 24h (default: never)")
	f.BoolVar(&o.Public, "public", false, "advertise the CID and serve it to everyone, as add does")
	f.BoolVar(&o.Legacy, "legacy-ticket", false, "make a ticket for older versions of p2pnode; any peer that learns the CID can then fetch it")
	f.StringVar(&name, "name", "", "the name that receivers see (default: the last part of PATH)")
	return cmd
}

// share shares one path, and prints its ticket. It reports whether files of it were removed meanwhile.
func (a *app) share(ctx context.Context, b *backend, path, name string, o control.ShareOptions) (vanished bool, err error) {
	if name == "" {
		name = shareName(path)
	}
	silent := *a
	silent.stdout, silent.json = io.Discard, false
	root, left, err := silent.add(ctx, b, path, addOptions{AddOptions: control.AddOptions{Name: name, Share: &o}})
	if err != nil {
		return false, err
	}
	if root.Ticket == "" { // the daemon is an older one
		t, err := b.Ticket(ctx, root.Cid)
		if err != nil {
			return false, err
		}
		root.Ticket = t.Ticket
	}
	root.Name = name
	if err := a.item(root, root.Ticket); err != nil {
		return false, err
	}
	a.printQR(root.Ticket)
	command := root.Ticket
	if isTerminal(a.stdout) {
		command = "TICKET" // which is there already
	}
	a.note("to get it on another machine: p2pnode get %s", command)
	if !o.Public && !o.Legacy {
		a.noteExposed(ctx, b, root.Cid)
	}
	return left.Vanished, nil
}

// shareName is what a path is called by default.
func shareName(path string) string {
	if at, err := filepath.Abs(path); err == nil && path != "-" {
		return filepath.Base(at)
	}
	return ""
}

// sharesNamed is how many shares a note names.
const sharesNamed = 5

// noteShares lists the shares that outlive the command, if there are any.
func (a *app) noteShares(ctx context.Context, b *backend, state string) {
	if a.quiet {
		return
	}
	var names []string
	for s, err := range b.Shares(ctx) {
		if err != nil {
			return // the share itself reports a failure
		}
		names = append(names, nameOf(s))
	}
	if more := len(names) - sharesNamed; more > 0 {
		names = append(names[:sharesNamed], fmt.Sprintf("and %d more", more))
	}
	if len(names) > 0 {
		a.note("%s: %s; p2pnode shares ls lists shares, and p2pnode shares rm ends one", state, strings.Join(names, ", "))
	}
}

// noteExposed warns if the root of a private ticket is served without one all the same.
func (a *app) noteExposed(ctx context.Context, b *backend, root string) {
	if a.quiet {
		return
	}
	for s, err := range b.Shares(ctx) {
		if err == nil && s.Cid == root && (s.Public || s.Legacy) {
			a.note("an earlier public or legacy ticket still lets any peer fetch it by its CID: p2pnode shares ls lists the tickets")
		}
	}
	for p, err := range b.Pins(ctx) {
		if err == nil && p.Cid == root {
			a.note("it is also pinned, so any peer can fetch it by its CID: p2pnode pin rm %s ends that", root)
		}
	}
}
