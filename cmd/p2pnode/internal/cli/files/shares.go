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
			"share is listed by its key, followed by the CID of its newest version, and its known followers.\n" +
			"The tickets of a share marked paused were restored, and work only after\n" +
			"\"p2pnode shares resume\".",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			links, err := b.Links(ctx)
			if err != nil {
				return err
			}
			paused := 0
			err = env.PrintEach(a.Env, b.Shares(ctx), func(s control.Share) error {
				if s.Paused {
					paused++
				}
				own := slices.DeleteFunc(slices.Clone(links), func(l control.Link) bool { return l.Cid != s.Cid })
				return a.printShare(ctx, b, s, own)
			})
			if paused > 0 {
				a.Note("a restore has paused tickets of %s; to make one work: p2pnode shares resume NAME; to end it: p2pnode shares rm NAME", env.Count(paused, "share"))
			}
			return err
		}),
	}
	return env.Group("shares", "List shares, withdraw or resume tickets, and look after live shares", ls, sharesRmCommand(a), sharesResumeCommand(a),
		sharesVersionsCommand(a), sharesRevertCommand(a), sharesForgetCommand(a))
}

func (a *app) printShare(ctx context.Context, b *env.Backend, s control.Share, links []control.Link) error {
	files, err := a.filesOf(ctx, b, cmp.Or(s.Version, s.Cid), s.InPlace)
	if err != nil {
		return err
	}
	var copies control.Copies
	if s.Live != "" {
		copies, _ = b.Copies(ctx, s.Live) // the share may have ended or moved meanwhile
	}
	item := struct {
		control.Share
		Files  *node.InPlaceFiles `json:"files,omitempty"`
		Links  []control.Link     `json:"links,omitempty"`
		Copies control.Copies     `json:"copies,omitzero"`
	}{s, files, links, copies}

	fields := slices.Concat([]string{s.Cid, s.Name}, terms(s.Expires, s.Public, s.Legacy, s.Paused), placeField(files))
	if len(links) > 0 {
		fields = append(fields, "web")
	}
	if s.Version != "" {
		fields = append(fields, "live at "+s.Version)
	}
	if err := a.Item(item, fields...); err != nil || a.JSON || a.Quiet {
		return err
	}

	// Indented lines follow: the tickets if there are several, the web links, the followers, and other downloaders.
	var lines [][]string
	for _, t := range s.Tickets {
		if len(s.Tickets) > 1 {
			lines = append(lines, append([]string{" ", "ticket", t.ID, "from " + t.Created.Local().Format(time.DateTime)}, terms(t.Expires, t.Public, t.Legacy, t.Paused)...))
		}
	}
	for _, l := range links {
		lines = append(lines, linkLines(l)...)
	}
	if copies.Wanted > 0 && b.Online {
		lines = append(lines, []string{" ", "copies", describeCopies(copies.Have, copies.Wanted)})
	}
	for _, f := range copies.Followers {
		lines = append(lines, []string{" ", "follower", describeFollower(f, b.Online)})
	}
	for _, r := range s.Receivers {
		if r.Done() && slices.ContainsFunc(copies.Followers, func(f control.Follower) bool { return f.Peer == r.Peer }) {
			continue
		}
		fields := []string{" ", r.Peer, fmt.Sprintf("%d %%", r.Percent())}
		if r.WebHost {
			fields = append(fields, "web host")
		} else if r.Done() && !r.Written {
			fields = append(fields, "unconfirmed")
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
func terms(expires time.Time, public, legacy, paused bool) (fields []string) {
	if !expires.IsZero() {
		fields = append(fields, "until "+expires.Local().Format(time.DateTime))
	}
	if public {
		fields = append(fields, "public")
	}
	if legacy {
		fields = append(fields, "legacy")
	}
	if paused {
		fields = append(fields, "paused")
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

// sharesWhere returns the CIDs of the chosen shares.
func sharesWhere(ctx context.Context, b *env.Backend, chosen func(control.Share) bool) (cids []string, _ error) {
	for s, err := range b.Shares(ctx) {
		if err != nil {
			return nil, err
		}
		if chosen(s) {
			cids = append(cids, s.Cid)
		}
	}
	return cids, nil
}

// mayBeName reports whether a call has failed because its argument is neither the CID of a share nor a ticket's ID.
func mayBeName(err error) bool {
	e := control.Explain(err)
	return e != nil && (e.Code == control.CodeUsage || e.Code == control.CodeNotFound)
}

// ticketsNamed returns the IDs of the tickets that were issued under a name, and the names of their share's other tickets.
// They must be of one share, since the verb has no undo.
func ticketsNamed(ctx context.Context, b *env.Backend, verb, name string) (ids, otherNames []string, _ error) {
	name = strings.TrimRight(name, "/")
	var cids []string
	var tickets []control.IssuedTicket
	for s, err := range b.Shares(ctx) {
		if err != nil {
			return nil, nil, err
		}
		if name != "" && slices.ContainsFunc(s.Tickets, func(t control.IssuedTicket) bool { return t.Name == name }) {
			cids, tickets = append(cids, s.Cid), s.Tickets
		}
	}
	switch {
	case len(cids) == 0:
		return nil, nil, fmt.Errorf("%s %s: %w", verb, name, node.ErrNotShared)
	case len(cids) > 1:
		return nil, nil, env.Usage("%s %s: %d shares have that name; choose by CID: %s", verb, name, len(cids), env.FirstFew(cids))
	}

	for _, t := range tickets {
		if t.Name == name {
			ids = append(ids, t.ID)
		} else {
			otherNames = append(otherNames, env.Display(cmp.Or(t.Name, t.ID)))
		}
	}
	return ids, otherNames, nil
}
