// Package departure fetches a member's work before a removal or demotion. The writers and keepers that stay repeat the
// edits which it voids, so this is for the work that only readers or the member have, and for the attachments that only
// the member may have (salvage.go).
//
// Invariant: no other device can make a removal fail.
package departure

import (
	"context"
	"sync"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/catchup"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/keeper"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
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

// Rank returns the role that the revocation must outrank. With a cut that may be a former one.
func (x Plan) Rank(core *crdt.Doc) commit.Role {
	target, err := roster.Target(core, x.Who, x.OneDevice)
	if err != nil || len(x.Cut) == 0 {
		return x.Leaving(core).Highest()
	}
	return roster.Everyone(core).Named(target).Highest()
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

// Prepare fetches the work of the leaving devices in some single documents or indexes, and in the documents of
// those workspaces. Nobody asks a removed device for anything afterwards.
func (p *Preparer) Prepare(ctx context.Context, x Plan, roots ...*spaces.Doc) error {
	c := p.Spaces.NewCatchUp(spaces.AbsentToo)
	c.Leaving = x.Leaving
	if err := fetchRoots(ctx, c, roots); err != nil {
		return err
	}

	// Only now are the roles and the lists of documents up to date.
	affected := make(map[*spaces.Doc]roster.List)
	for _, d := range roots {
		leaving, _ := stored.Query(ctx, d.Stored(), func(s *stored.State) roster.List { return x.atStake(s.Core, p.Set.Author) }) // the revocation reports any error
		if len(leaving) == 0 {
			continue
		}
		affected[d] = leaving
		if err := p.fetchDocs(ctx, c, d); err != nil {
			return err
		}
		if w := d.Indexed(); w != nil {
			w.RestoreWork(ctx, leaving)
		}
	}
	if x.Demotion {
		return ctx.Err()
	}

	salvaging, cancel := catchup.Within(ctx, salvageTime)
	defer cancel()
	for d, leaving := range affected {
		p.salvage(salvaging, d, leaving)
	}
	return ctx.Err()
}

// fetchRoots catches up in the roots. Meanwhile it syncs them with the writers that answer at once, who may know of further
// readers.
func fetchRoots(ctx context.Context, c *spaces.CatchUp, roots []*spaces.Doc) error {
	brief, cancel := catchup.Within(ctx, membersync.BriefTime)
	defer cancel()
	syncRoot := func(d *spaces.Doc) error { d.Members().SyncBriefly(brief); return nil }
	var syncs sync.WaitGroup
	syncs.Go(func() { _ = spaces.Each(brief, roots, spaces.TendsMax, syncRoot) }) // the only error is that its time is up

	err := c.FetchRoots(ctx, roots...)
	syncs.Wait()
	if err != nil {
		return err
	}
	return c.FetchRoots(ctx, roots...)
}

// fetchDocs fetches the documents of a root, if that is an index, and logs the versions that have not arrived.
func (p *Preparer) fetchDocs(ctx context.Context, c *spaces.CatchUp, root *spaces.Doc) (err error) {
	var missed []spaces.WorkspaceDoc
	if w := root.Indexed(); w != nil {
		missed, err = c.FetchDocs(ctx, w)
	}
	if c.Lacks(root.ID()) {
		missed = append(missed, spaces.WorkspaceDoc{ID: root.ID()})
	}
	for _, d := range missed {
		p.WarnMissed(d.ID)
	}
	return err
}

// WarnMissed logs that an online device's version of a document has not arrived.
func (p *Preparer) WarnMissed(doc commit.ID) {
	p.Set.Log.Warn("a removal or demotion goes on without the version of a reader, a keeper or the member", "doc", doc)
}

// PrepareCut waits for no commits, since a cut discards all that this node lacks on purpose.
func (p *Preparer) PrepareCut(ctx context.Context, d *spaces.Doc, x Plan) error {
	d.Members().SyncBriefly(ctx)
	leaving, err := stored.Query(ctx, d.Stored(), func(s *stored.State) roster.List { return x.atStake(s.Core, p.Set.Author) })
	if len(leaving) > 0 {
		salvaging, cancel := catchup.Within(ctx, salvageTime)
		defer cancel()
		p.salvage(salvaging, d, leaving, x.Cut...)
	}
	return err
}
