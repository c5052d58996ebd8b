package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/node"
)

func sharesCommand(a *app) *cobra.Command {
	ls := &cobra.Command{
		Use:   "ls",
		Short: "List shares, their tickets and their downloaders",
		Long: "List shares. Each share is followed by its tickets, if it has several, and by its downloaders. A\n" +
			"share marked legacy or public is served to any peer that knows its CID.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.with(cmd.Context(), func(b *backend) error {
				for s, err := range b.Shares(cmd.Context()) {
					if err == nil {
						err = a.printShare(cmd.Context(), b, s)
					}
					if err != nil {
						return err
					}
				}
				return a.end()
			})
		},
	}
	rm := &cobra.Command{
		Use:   "rm CID|TICKET…",
		Short: "Withdraw one ticket, or all tickets of a CID",
		Long: "Withdraw tickets permanently. TICKET is a ticket, its ID from \"p2pnode shares ls\", or - to read\n" +
			"tickets from standard input. Withdrawing the last ticket removes the content from this node,\n" +
			"unless it is pinned. Receivers keep their copies.",
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			refs, err := a.shareRefs(joinTicket(args))
			if err != nil {
				return err
			}
			return a.with(cmd.Context(), func(b *backend) error {
				if err := a.each(cmd.Context(), refs, func(ref string) error { return a.withdraw(cmd.Context(), b, ref) }); err != nil {
					return err
				}
				return a.end()
			})
		},
	}
	return group("shares", "List shares and withdraw tickets", ls, rm)
}

func (a *app) printShare(ctx context.Context, b *backend, s control.Share) error {
	files, err := a.filesOf(ctx, b, s.Cid, s.InPlace)
	if err != nil {
		return err
	}
	item := struct {
		control.Share
		Files *node.InPlaceFiles `json:"files,omitempty"`
	}{s, files}
	fields := slices.Concat([]string{s.Cid, s.Name}, terms(s.Expires, s.Public, s.Legacy), placeField(files))
	if err := a.item(item, fields...); err != nil || a.json || a.quiet {
		return err
	}
	var lines [][]string
	for _, t := range s.Tickets {
		if len(s.Tickets) > 1 {
			lines = append(lines, append([]string{" ", "ticket", t.ID, "from " + t.Created.Local().Format(time.DateTime)}, terms(t.Expires, t.Public, t.Legacy)...))
		}
	}
	for _, r := range s.Receivers {
		lines = append(lines, []string{" ", r.Peer, fmt.Sprintf("%d %%", r.Percent())})
	}
	for _, fields := range lines {
		if err := a.println(fields...); err != nil {
			return err
		}
	}
	return nil
}

// terms are the fields that set a share or ticket apart from a private one without an end.
func terms(expires time.Time, public, legacy bool) (fields []string) {
	if !expires.IsZero() {
		fields = append(fields, "until "+expires.Local().Format(time.DateTime))
	}
	if public {
		fields = append(fields, "public")
	}
	if legacy {
		fields = append(fields, "legacy")
	}
	return fields
}

// shareRefs replaces the tickets among args by their IDs, which an error may quote.
func (a *app) shareRefs(args []string) (refs []string, err error) {
	for _, arg := range args {
		texts, err := a.tickets(arg)
		if err != nil {
			return nil, err
		}
		for _, ref := range texts {
			if ticket.Is(ref) {
				t, err := ticket.Parse(ref)
				if err != nil {
					return nil, err
				}
				ref = t.Secret.ID()
			}
			refs = append(refs, ref)
		}
	}
	return refs, nil
}

// withdraw ends the ticket with an ID, or all tickets of a CID.
func (a *app) withdraw(ctx context.Context, b *backend, ref string) error {
	end := b.Unshare
	if ticket.IsID(ref) {
		end = b.Withdraw
	}
	p, err := end(ctx, ref)
	if err != nil {
		return err
	}
	return a.item(p, p.Cid)
}
