// Package departure secures a member's work before a removal or demotion, which voids the commits that it has not seen. It
// fetches the commits that online members have, and the attachments that only the member may have (salvage.go).
//
// Invariant: work that an online member has reported is here afterwards, or the [Shortfall] names its document.
package departure

import (
	"context"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/catchup"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/keeper"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// Preparer prepares the departures that one device makes. It is safe for concurrent use.
type Preparer struct {
	Set         *stored.Set
	Spaces      *spaces.Set
	Attachments keeper.Attachments // nil if they are ignored
}

// Plan is a removal or demotion that is about to be made.
type Plan struct {
	Who       commit.Author
	OneDevice bool
	Cut       []commit.ID // see RemoveOptions
	HasKey    bool        // the recovery key can sign the revocation
	Demotion  bool        // the devices stay members, and can be asked for their attachments later
}

// Leaving returns the members that lose their roles.
func (x Plan) Leaving(core *crdt.Doc) roster.List {
	target, err := roster.Target(core, x.Who, x.OneDevice)
	if err != nil { // the revocation reports it
		return nil
	}
	return roster.Of(core).Named(target)
}

// atStake is leaving, but returns none if the author cannot revoke them, or if they were never able to write.
func (x Plan) atStake(core *crdt.Doc, author commit.Author) roster.List {
	leaving := x.Leaving(core)
	grants := roster.Everyone(core).Filter(func(m crdt.Device) bool { return leaving.Has(m.Card.Device) })
	rank := core.Role(author)
	if x.HasKey && !leaving.Has(author) {
		rank = commit.Recovery
	}
	if grants.Highest() < commit.Write || rank <= max(leaving.Highest(), commit.Write) {
		return nil
	}
	return leaving
}

// Shortfall is what the preparation of a departure has not achieved: see the fields of Removal.
type Shortfall struct {
	Unsynced  bool
	Unfetched []spaces.Entry
}

// Prepare fetches the work of the leaving devices in some single documents or indexes, and in the documents of
// those workspaces. A revocation voids the commits that it has not seen, and nobody asks a removed device for anything.
func (p *Preparer) Prepare(ctx context.Context, x Plan, roots ...*spaces.Doc) (short Shortfall, _ error) {
	c := p.Spaces.NewCatchUp(spaces.AbsentToo)
	defer c.End()
	c.Leaving = x.Leaving
	if err := c.FetchRoots(ctx, roots...); err != nil {
		return short, err
	}
	short.Unsynced = slices.ContainsFunc(roots, c.IsUnsynced)

	// Only now are the roles and the lists of documents up to date.
	affected := make(map[*spaces.Doc]roster.List)
	unfetchedIn := make(map[*spaces.Doc][]spaces.Entry)
	for _, d := range roots {
		leaving, _ := stored.Query(ctx, d.Stored(), func(s *stored.State) roster.List { return x.atStake(s.Core, p.Set.Author) }) // the revocation reports any error
		if len(leaving) == 0 {
			continue
		}
		affected[d] = leaving
		if w := d.Indexed(); w != nil {
			unfetched, err := c.FetchDocs(ctx, w)
			if err != nil {
				return short, err
			}
			unfetchedIn[d] = unfetched
		}
	}

	salvaging, cancel := catchup.Within(ctx, salvageTime)
	defer cancel()
	for d, leaving := range affected {
		if !x.Demotion {
			p.salvage(salvaging, d, leaving)
		}
		unfetched, err := record(ctx, c, d, leaving, unfetchedIn[d])
		if err != nil {
			return short, err
		}
		short.Unfetched = append(short.Unfetched, unfetched...)
	}

	short.Unfetched = slices.Compact(slices.SortedFunc(slices.Values(short.Unfetched), spaces.Entry.Compare))
	for _, d := range short.Unfetched {
		p.Set.Log.Warn("a removal or demotion may void edits that an online device has not sent", "doc", d.ID, "member", x.Who)
	}
	return short, ctx.Err()
}

// record completes the list of a root's unfetched documents. In a workspace it stores that list, and enters the work that
// has arrived in the index.
func record(ctx context.Context, c *spaces.CatchUp, root *spaces.Doc, leaving roster.List, unfetched []spaces.Entry) ([]spaces.Entry, error) {
	if c.Unfetched(root.ID()) || root.LocksWorkOf(ctx, leaving) {
		unfetched = append(unfetched, spaces.Entry{ID: root.ID(), Name: root.Stored().Name()})
	}
	w := root.Indexed()
	if w == nil {
		return unfetched, nil
	}

	locked, err := w.KeepWork(ctx, leaving)
	if err != nil {
		return nil, err
	}
	unfetched = append(unfetched, locked...)
	return unfetched, w.RecordUnfetched(ctx, c, leaving, unfetched)
}

// PrepareCut waits for no commits, since a cut voids all that this node lacks on purpose.
func (p *Preparer) PrepareCut(ctx context.Context, d *spaces.Doc, x Plan) (Shortfall, error) {
	synced := d.Members().SyncBriefly(ctx)
	leaving, err := stored.Query(ctx, d.Stored(), func(s *stored.State) roster.List { return x.atStake(s.Core, p.Set.Author) })
	if len(leaving) > 0 {
		salvaging, cancel := catchup.Within(ctx, salvageTime)
		defer cancel()
		p.salvage(salvaging, d, leaving, x.Cut...)
	}
	return Shortfall{Unsynced: !synced}, err
}
