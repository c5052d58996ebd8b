package replica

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
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// salvageTime is how long a removal fetches its target's attachments, which the target is never asked for again. It
// reads on meanwhile, and must not be able to prolong that.
const salvageTime = 30 * time.Second

// salvaging returns the context for salvage. It leaves half of the caller's time for the removal.
func salvaging(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := salvageTime
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// salvage fetches the attachments that a removal would orphan, and reports whether it has tried any.
func (d *Doc) salvage(ctx context.Context, who commit.Author, o RemoveOptions) (tried bool) {
	r := d.replica
	var staying roster.List
	due, _ := ask(ctx, d, func(s *state) bool { // the removal meets the same errors
		x, err := roster.Target(s.core, who, o.Device)
		members := roster.Of(s.core)
		leaving := members.Named(x)
		staying = members.Filter(func(m crdt.Device) bool { return !leaving.Has(m.Card.Device) })
		return err == nil && s.core.Role(r.author) > max(leaving.Highest(), commit.Write) && len(members.Connected(r.o.Host)) > 0
	})
	if !due || !r.Online() {
		return false
	}
	orphans := d.orphans(ctx, staying, o.Cut...)
	var fetches errgroup.Group
	fetches.SetLimit(keeper.FetchesMax)
	for _, b := range orphans {
		fetches.Go(func() error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			noRoot := time.AfterFunc(syncFirstTime, cancel)
			defer noRoot.Stop()
			return r.o.Keep.Attachments.Fetch(ctx, b.Root, func(int64) error { noRoot.Stop(); return nil })
		})
	}
	if err := fetches.Wait(); err != nil {
		r.log.Debug("fetch attachments before a removal", "doc", d.id, "err", err)
	}
	return len(orphans) > 0
}

// orphans returns the attachments in the content that this node lacks and that none of these members is known to have
// added, the smallest first. A cut names an earlier version of the content.
func (d *Doc) orphans(ctx context.Context, members roster.List, cut ...commit.ID) []commit.Blob {
	store := d.replica.o.Keep.Attachments
	if roots, err := d.Attachments(ctx); store == nil || err == nil && len(roots) == 0 {
		return nil
	}
	blobs := make(map[cid.Cid]commit.Blob)
	content, _ := d.View(ctx) // the removal meets the same error
	if len(cut) > 0 {
		if past, err := d.At(ctx, cut...); err == nil {
			content = past.View()
		}
	}
	collectBlobs(blobs, content)
	maps.DeleteFunc(blobs, func(root cid.Cid, _ commit.Blob) bool { return store.Holds(ctx, root) })
	unseen := maps.Clone(blobs) // a later commit that lists a root has only copied the value
	for c, err := range d.Log(ctx) {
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
