package departure

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/keeper"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// salvageTime is how long a removal fetches its target's attachments, since the target is never asked for them
// afterwards. The target can still read meanwhile, and must not be able to prolong that.
const salvageTime = 30 * time.Second

// salvage fetches the attachments that a removal would orphan; for an index, those of all its documents too.
func (p *Preparer) salvage(ctx context.Context, d *spaces.Doc, leaving roster.List, cut ...commit.ID) {
	members, _ := stored.Query(ctx, d.Stored(), func(s *stored.State) roster.List { return roster.Of(s.Core) }) // the removal reports any error
	if !d.Members().Station().Online() || len(members.Connected(d.Members().Station().Host)) == 0 {
		return
	}

	staying := members.Filter(func(m crdt.Device) bool { return !leaving.Has(m.Card.Device) })
	if p.fetchOrphans(ctx, d, staying, cut...) {
		d.Members().SyncBriefly(ctx) // for the edits that were made meanwhile
	}
	if w := d.Indexed(); w != nil {
		_ = spaces.Each(ctx, w.Entered(), spaces.TendsMax, func(doc *spaces.Doc) error { p.fetchOrphans(ctx, doc, staying); return nil }) // Missing lists the rest
	}
}

// fetchOrphans fetches the attachments that Orphans returns, and reports whether there are any.
func (p *Preparer) fetchOrphans(ctx context.Context, d *spaces.Doc, staying roster.List, cut ...commit.ID) bool {
	orphans := p.Orphans(ctx, d, staying, cut...)
	var fetches errgroup.Group
	fetches.SetLimit(keeper.FetchesMax)
	for _, b := range orphans {
		fetches.Go(func() error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			noRoot := time.AfterFunc(membersync.BriefTime, cancel)
			defer noRoot.Stop()
			return p.Attachments.Fetch(ctx, b.Root, func(int64) error { noRoot.Stop(); return nil })
		})
	}
	if err := fetches.Wait(); err != nil {
		p.Set.Log.Debug("fetch attachments before a removal", "doc", d.ID(), "err", err)
	}
	return len(orphans) > 0
}

// Orphans returns the attachments in the content that this node lacks and that none of these members is known to have
// added, the smallest first. A cut names an earlier version of the content.
func (p *Preparer) Orphans(ctx context.Context, d *spaces.Doc, members roster.List, cut ...commit.ID) []commit.Blob {
	store := p.Attachments
	roots, err := d.Stored().Attachments(ctx)
	listsNone := err == nil && len(roots) == 0
	if store == nil || listsNone {
		return nil
	}

	// Start with the attachments in the content that are not stored here.
	blobs := make(map[cid.Cid]commit.Blob)
	content, _ := stored.Query(ctx, d.Stored(), func(s *stored.State) map[string]any { return s.Core.View() }) // the removal reports any error
	if len(cut) > 0 {
		if past, err := d.Stored().At(ctx, cut...); err == nil {
			content = past.View()
		}
	}
	collectBlobs(blobs, content)
	maps.DeleteFunc(blobs, func(root cid.Cid, _ commit.Blob) bool { return store.Holds(ctx, root) })

	// The first commit that lists a root has added it. If its author is one of the members, the attachment is no
	// orphan.
	unseen := maps.Clone(blobs) // a later commit that lists a root has only copied the value
	for c, err := range d.Stored().Log(ctx) {
		if err != nil || len(unseen) == 0 {
			break
		}
		control, err := commit.ParseControl(c)
		if err != nil {
			break
		}
		for _, listed := range control.Blobs {
			root, _ := commit.BlobRoot(listed)
			if _, first := unseen[root]; first && members.Has(c.Author) {
				delete(blobs, root)
			}
			delete(unseen, root)
		}
	}

	return slices.SortedFunc(maps.Values(blobs), func(a, b commit.Blob) int { return cmp.Or(cmp.Compare(a.Size, b.Size), cmp.Compare(a.Name, b.Name)) })
}

func collectBlobs(blobs map[cid.Cid]commit.Blob, v any) {
	switch v := v.(type) {
	case commit.Blob:
		blobs[v.Root] = v
	case []any:
		for _, child := range v {
			collectBlobs(blobs, child)
		}
	case map[string]any:
		for _, child := range v {
			collectBlobs(blobs, child)
		}
	}
}
