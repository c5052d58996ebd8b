package stored

import (
	"context"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// ForgetMax is how many documents one write marks as forgotten.
const ForgetMax = 256

// Forget marks the first of some documents as forgotten on disk, and in the same write those that follow it and are not
// busy. It fails their pending edits, and returns their number. unlist runs in between for the index of each, under the
// ListLock. The data stays until the store purges it.
func (x *Set) Forget(ctx context.Context, docs []*Doc, unlist func(i int)) (int, error) {
	if err := docs[0].takeTurn(ctx); err != nil {
		return 0, err
	}
	defer docs[0].turn.Unlock()

	// Waiting for a turn while holding another could deadlock.
	ids := []commit.ID{docs[0].id}
	for _, d := range docs[1:min(len(docs), ForgetMax)] {
		if d.editor.Inside() || !d.turn.TryLock() {
			break
		}
		defer d.turn.Unlock()
		if d.Alive() != nil {
			break
		}
		ids = append(ids, d.id)
	}
	docs = docs[:len(ids)]

	x.ListLock.Lock()
	if err := x.Store.Forget(context.WithoutCancel(ctx), ids...); err != nil { // a cancelled write would have an unknown outcome
		x.ListLock.Unlock()
		return 0, err
	}
	for i, d := range docs {
		x.mu.Lock()
		d.gone.Set()
		x.mu.Unlock()
		unlist(i)
	}
	x.ListLock.Unlock()

	x.NoteChanged()
	for _, d := range docs {
		Turn{d}.Unload(store.ErrUnknown)
	}
	return len(docs), nil
}
