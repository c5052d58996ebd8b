package files

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
)

func sharesCommand(a *app) *cobra.Command {
	ls := &cobra.Command{
		Use:   "ls",
		Short: "List shares, their tickets, web links and downloaders",
		Long: "List shares. Each share is followed by its tickets, if it has several, its web links and its\n" +
			"downloaders. A share marked legacy or public is served to any peer that knows its CID. A live\n" +
			"share is listed by its key, followed by the CID of its newest version.",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			links, err := b.Links(ctx)
			if err != nil {
				return err
			}
			return env.PrintEach(a.Env, b.Shares(ctx), func(s control.Share) error {
				own := slices.DeleteFunc(slices.Clone(links), func(l control.Link) bool { return l.Cid != s.Cid })
				return a.printShare(ctx, b, s, own)
			})
		}),
	}
	return env.Group("shares", "List shares and withdraw tickets", ls, sharesRmCommand(a))
}

func sharesRmCommand(a *app) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "rm NAME|CID|TICKET|LINK… | --all",
		Short: "Withdraw one ticket, or all tickets of a name or CID",
		Long: "Withdraw tickets permanently. TICKET is a ticket, its ID from \"p2pnode shares ls\", or - to read\n" +
			"tickets from standard input. Withdrawing the last ticket removes the content from this node,\n" +
			"unless it is pinned. Receivers keep their copies. A web LINK is withdrawn together with its ticket.",
		Args:        cobra.ArbitraryArgs,
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if all == (len(args) > 0) || slices.Contains(args, "") {
				return env.Usage("shares rm: specify either names, CIDs and tickets, or --all")
			}
			ctx := cmd.Context()
			refs, err := a.shareRefs(env.JoinTicket(args))
			if err != nil {
				return err
			}
			return a.With(ctx, func(b *env.Backend) error {
				if all {
					for s, err := range b.Shares(ctx) {
						if err != nil {
							return err
						}
						refs = append(refs, s.Cid)
					}
				}
				if err := a.Each(ctx, refs, func(ref string) error { return a.withdraw(ctx, b, ref) }); err != nil {
					return err
				}
				return a.End()
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "withdraw every ticket of every share")
	return cmd
}

func (a *app) printShare(ctx context.Context, b *env.Backend, s control.Share, links []control.Link) error {
	files, err := a.filesOf(ctx, b, cmp.Or(s.Version, s.Cid), s.InPlace)
	if err != nil {
		return err
	}
	item := struct {
		control.Share
		Files *node.InPlaceFiles `json:"files,omitempty"`
		Links []control.Link     `json:"links,omitempty"`
	}{s, files, links}

	fields := slices.Concat([]string{s.Cid, s.Name}, terms(s.Expires, s.Public, s.Legacy), placeField(files))
	if len(links) > 0 {
		fields = append(fields, "web")
	}
	if s.Version != "" {
		fields = append(fields, "live at "+s.Version)
	}
	if err := a.Item(item, fields...); err != nil || a.JSON || a.Quiet {
		return err
	}

	// Indented lines follow: the tickets if there are several, the web links, and the downloaders.
	var lines [][]string
	for _, t := range s.Tickets {
		if len(s.Tickets) > 1 {
			lines = append(lines, append([]string{" ", "ticket", t.ID, "from " + t.Created.Local().Format(time.DateTime)}, terms(t.Expires, t.Public, t.Legacy)...))
		}
	}
	for _, l := range links {
		lines = append(lines, linkLines(l)...)
	}
	for _, r := range s.Receivers {
		fields := []string{" ", r.Peer, fmt.Sprintf("%d %%", r.Percent())}
		if r.WebHost {
			fields = append(fields, "web host")
		} else if r.Written {
			fields = append(fields, "saved")
		}
		lines = append(lines, fields)
	}
	for _, fields := range lines {
		if err := a.Println(fields...); err != nil {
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
		texts, err := a.Tickets(arg)
		if err != nil {
			return nil, err
		}
		for _, ref := range texts {
			if ticket.Is(ref) {
				t, _, err := ticket.ParsePath(ref)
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

// withdraw ends the ticket with an ID or link, all tickets of a CID, or failing that the tickets of a name.
func (a *app) withdraw(ctx context.Context, b *env.Backend, ref string) error {
	if key := linkKey(ref); key != "" {
		return a.withdrawLink(ctx, b, key)
	}
	end := b.Unshare
	if ticket.IsID(ref) {
		end = b.Withdraw
	}
	p, err := end(ctx, ref)
	if e := control.Explain(err); e != nil && (e.Code == control.CodeUsage || e.Code == control.CodeNotFound) {
		p, err = a.withdrawNamed(ctx, b, strings.TrimRight(ref, "/"))
	}
	if err != nil {
		return err
	}
	return a.Item(p, p.Cid)
}

// withdrawNamed ends the tickets that were issued under a name. They must be of one share, since there is no undo.
func (a *app) withdrawNamed(ctx context.Context, b *env.Backend, name string) (p control.Pin, err error) {
	var cids, others []string
	var tickets []control.IssuedTicket
	for s, err := range b.Shares(ctx) {
		if err != nil {
			return p, err
		}
		if name != "" && slices.ContainsFunc(s.Tickets, func(t control.IssuedTicket) bool { return t.Name == name }) {
			cids, tickets = append(cids, s.Cid), s.Tickets
		}
	}
	switch {
	case len(cids) == 0:
		return p, fmt.Errorf("withdraw %s: %w", name, node.ErrNotShared)
	case len(cids) > 1:
		return p, env.Usage("withdraw %s: %d shares have that name; choose by CID: %s", name, len(cids), env.FirstFew(cids))
	}

	for _, t := range tickets {
		if t.Name != name {
			others = append(others, env.Display(cmp.Or(t.Name, t.ID)))
		} else if p, err = b.Withdraw(ctx, t.ID); err != nil {
			return p, err
		}
	}
	if len(others) > 0 {
		a.Note("the content is still shared as %s", env.FirstFew(others))
	}
	return p, nil
}
