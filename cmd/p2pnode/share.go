package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/config"
	"github.com/p2pnode/p2pnode/node"
)

func shareCommand(a *app) *cobra.Command {
	var o control.ShareOptions
	var name string
	cmd := &cobra.Command{
		Use:   "share PATH…",
		Short: "Share a file or directory by a ticket, for p2pnode get TICKET",
		Long: "Share files and directories, and print a ticket for each: one line by which others get it, with\n" +
			"p2pnode get TICKET, wherever they are. Nobody without the ticket is told of it. - is standard input.\n" +
			"If a daemon runs, it serves what is shared. Else this command does until Ctrl-C, and the next daemon\n" +
			"or share goes on: p2pnode shares rm ends it.",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if o.Expires < 0 {
				return usage("--expires %s: it is over", o.Expires)
			}
			incomplete := false
			err := a.serving(cmd.Context(), func(ctx context.Context, b *backend) error {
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
	f.DurationVar(&o.Expires, "expires", 0, "end it after this long, such as 24h (default: never)")
	f.BoolVar(&o.Public, "public", false, "let everybody find it who knows its CID, as add does")
	f.StringVar(&name, "name", "", "what it is called for who gets it (default: the last part of PATH)")
	return cmd
}

// shared is something with its ticket.
type shared struct {
	control.Item
	control.Ticket
}

// share shares one path, and prints its ticket. It reports whether files of it were removed meanwhile.
func (a *app) share(ctx context.Context, b *backend, path, name string, o control.ShareOptions) (vanished bool, err error) {
	if name == "" {
		name = shareName(path)
	}
	silent := *a
	silent.stdout, silent.json = io.Discard, false
	root, p, err := silent.add(ctx, b, path, addOptions{AddOptions: control.AddOptions{Name: name, Share: &o}})
	if err != nil {
		return false, err
	}
	t, err := b.Ticket(ctx, root.Cid)
	if err != nil {
		return false, err
	}
	root.Name = name
	if err := a.item(shared{root, t}, t.Ticket); err != nil {
		return false, err
	}
	a.printQR(t.Ticket)
	command := t.Ticket
	if isTerminal(a.stdout) {
		command = "TICKET" // which is there already
	}
	a.note("to get it on another machine: p2pnode get %s", command)
	_, vanished = p.out()
	return vanished, nil
}

// serving runs f with the daemon. If there is none, this process is one until the command is interrupted.
func (a *app) serving(ctx context.Context, f func(context.Context, *backend) error) error {
	dir, err := a.repo()
	if err != nil {
		return err
	}
	if err := node.CheckRepo(dir); err == nil {
		c, err := control.Dial(ctx, dir)
		if err == nil {
			b := &backend{Client: c, online: true}
			return b.use(func(b *backend) error { return errors.Join(f(ctx, b), a.end()) })
		}
		if !errors.Is(err, control.ErrNoDaemon) {
			return err
		}
	} else if !errors.Is(err, node.ErrNoRepo) {
		return err
	}
	c, err := config.Load(dir)
	if err != nil {
		return err
	}
	c.Gateway, c.API, c.Metrics = config.Off, config.Off, config.Off
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	d, err := a.daemonOpen(ctx, stop, dir, c)
	if err != nil {
		return err
	}
	served := make(chan error, 1)
	go func() { served <- d.run(ctx, func() {}) }()
	b := &backend{Client: control.Local(control.New(d.node, control.Options{})), online: true}
	err = f(ctx, b)
	if err == nil {
		a.note("serving until Ctrl-C")
		err = a.serveShares(ctx, b)
	}
	stop()
	if err == nil {
		err = a.end()
	}
	return errors.Join(err, b.Close(), <-served, d.close())
}

// shareName is what a path is called by default.
func shareName(path string) string {
	if at, err := filepath.Abs(path); err == nil && path != "-" {
		return filepath.Base(at)
	}
	return ""
}

func sharesCommand(a *app) *cobra.Command {
	ls := &cobra.Command{
		Use:   "ls",
		Short: "List what is shared, and below each who fetches it",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.with(cmd.Context(), func(b *backend) error {
				for s, err := range b.Shares(cmd.Context()) {
					if err == nil {
						err = a.item(s, shareFields(s)...)
					}
					if err != nil {
						return err
					}
					for _, r := range s.Receivers {
						if a.json || a.quiet {
							break
						}
						if err := a.println(" ", r.Peer, fmt.Sprintf("%d %%", r.Percent())); err != nil {
							return err
						}
					}
				}
				return a.end()
			})
		},
	}
	rm := &cobra.Command{
		Use:   "rm CID…",
		Short: "Share something no longer, and remove it from this node unless it is pinned",
		Args:  cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.with(cmd.Context(), func(b *backend) error {
				err := a.each(cmd.Context(), args, func(ref string) error {
					p, err := b.Unshare(cmd.Context(), ref)
					if err != nil {
						return err
					}
					return a.item(p, p.Cid)
				})
				if err != nil {
					return err
				}
				return a.end()
			})
		},
	}
	return group("shares", "What others get by tickets", ls, rm)
}

func shareFields(s control.Share) []string {
	fields := []string{s.Cid, s.Name}
	if !s.Expires.IsZero() {
		fields = append(fields, "until "+s.Expires.Local().Format(time.DateTime))
	}
	return fields
}
