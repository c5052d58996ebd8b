package spaces

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// backlogMax is how many documents a backlog names. Beyond that it stands for all.
const backlogMax = 4096

// A backlog holds the documents that a pass has to look at, so that one change does not cost a look at all of them. It is
// safe for concurrent use.
type backlog struct {
	mu  sync.Mutex // guards the following; no other lock is taken under it
	ids map[commit.ID]bool
	all bool
}

func (b *backlog) add(ids ...commit.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.all || len(b.ids)+len(ids) > backlogMax {
		b.all = true
		return
	}

	if b.ids == nil {
		b.ids = make(map[commit.ID]bool)
	}
	for _, id := range ids {
		b.ids[id] = true
	}
}

func (b *backlog) addAll() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all = true
}

// take empties the backlog. The pass must add again what it does not finish.
func (b *backlog) take() (ids []commit.ID, all bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	ids = slices.Collect(maps.Keys(b.ids))
	all = b.all
	b.ids = nil
	b.all = false
	return ids, all
}

// putBack undoes take.
func (b *backlog) putBack(ids []commit.ID, all bool) {
	b.add(ids...)
	if all {
		b.addAll()
	}
}

// workOff calls f for the documents of a backlog, up to limit at once. Those for which it fails stay.
func (w *Workspace) workOff(ctx context.Context, b *backlog, limit int, f func(*workspace.Listing, commit.ID) error) error {
	ids, all := b.take()
	if len(ids) == 0 && !all {
		return nil
	}
	l, err := w.listing(ctx)
	if err != nil {
		b.addAll()
		return err
	}
	if all {
		ids = w.allIDs(ctx, l)
	}

	err = Each(ctx, ids, limit, func(id commit.ID) error {
		err := f(l, id)
		if err != nil {
			b.add(id)
		}
		return err
	})
	if ctx.Err() != nil { // some were skipped
		b.addAll()
	}
	return err
}

// allIDs returns the documents that are listed or here, but for those that have left the trash for good.
func (w *Workspace) allIDs(ctx context.Context, l *workspace.Listing) []commit.ID {
	var unlisted []commit.ID
	for _, d := range w.Present(ctx, l) {
		if !l.Has(d.id) {
			unlisted = append(unlisted, d.id)
		}
	}
	ids := append(l.IDs(), unlisted...)
	slices.SortFunc(ids, commit.ID.Compare)
	return slices.DeleteFunc(slices.Compact(ids), func(id commit.ID) bool { return w.space.isForeign(id) || w.isGone(ctx, l, id) })
}

// revisit has all passes look at some documents of a space.
func (x *Set) revisit(sp *space, ids ...commit.ID) {
	sp.toFetch.add(ids...)
	sp.toList.add(ids...)
	sp.toTend.add(ids...)
	x.Wake()
}

// revisitAll is revisit for all of them.
func (x *Set) revisitAll(sp *space) {
	sp.toFetch.addAll()
	sp.toList.addAll()
	sp.toTend.addAll()
	x.Wake()
}
