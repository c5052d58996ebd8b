package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/dropped"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Forget leaves a document's topic and deletes the document, including commits that no peer
// has. The document disappears at once; Forget returns when its data is deleted, in batches.
// Deletion continues after ctx ends, and resumes at the next Open after Close or a crash.
// Opening the document again fetches it from peers.
//
// In a node's repo the bytes are erased from the database's files too.
//
// The error is [ErrHasDocs] for the index of a workspace whose documents are here: use [Workspace.Forget].
func (r *Replica) Forget(ctx context.Context, nameOrID string) error {
	d, err := r.findLocal(ctx, nameOrID)
	if err == nil && d.place.HasDocs(ctx) {
		err = ErrHasDocs
	}
	if err == nil {
		err = r.forget(ctx, d)
	}
	if err != nil {
		return fmt.Errorf("forget document %q: %w", HideTickets(nameOrID), err)
	}
	return nil
}

// findLocal takes the names that Open takes, but fetches nothing.
func (r *Replica) findLocal(ctx context.Context, nameOrID string) (*Doc, error) {
	if w, name := r.workspaceFor(ctx, nameOrID); w != nil {
		id, err := w.ResolveHere(ctx, name)
		if err != nil {
			return nil, err
		}
		nameOrID = id.String()
	}

	d, _, err := r.find(nameOrID)
	if err == nil && d == nil {
		err = ErrUnknown
	}
	return d, err
}

func (r *Replica) forget(ctx context.Context, d *Doc) error {
	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return err
	}
	err = turn.Forget(ctx, d.unregister)
	turn.End()
	if err != nil {
		return err
	}

	d.stored.AwaitTasks()
	d.forgetPeers(ctx)
	swept := make(chan error, 1)
	if !r.set.Spawn(func() { swept <- r.purge(d.id) }) {
		return fmt.Errorf("%w: %w", stored.ErrSweeping, ErrClosed)
	}
	select {
	case err := <-swept:
		if err != nil {
			return fmt.Errorf("%w: %w", stored.ErrSweeping, err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", stored.ErrSweeping, ctx.Err())
	}
}

// forgetIfEmpty forgets a document that a failed call has added, unless a commit has arrived.
func (r *Replica) forgetIfEmpty(ctx context.Context, d *Doc) {
	if notify.Closed(d.stored.Begun()) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stored.GracePeriod)
	defer cancel()
	if err := r.forget(ctx, d); err != nil && !d.stored.Forgotten() && r.alive() == nil {
		r.log.Warn("remove document that received no commits", "doc", d.id, "err", err)
	}
}

// unregister removes a document that was just forgotten from the replica's maps.
func (d *Doc) unregister() {
	d.version.unshelve()

	r := d.replica
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.docs, d.id)
	if d.name != "" {
		delete(r.names, d.name)
	}
	r.purging[d.id] = struct{}{}
}

// purge deletes the data of a forgotten document. It stops early if the replica is closed.
func (r *Replica) purge(id commit.ID) error {
	if err := r.set.Dropped.Delete(context.Background(), id); err != nil { // before Purge, which removes the marker that makes a restart try again
		return err
	}
	var eraser store.Eraser
	if e, ok := r.o.Store.(store.Eraser); ok {
		eraser = dropped.Eraser{Eraser: e, Doc: id}
	}
	if err := r.store.Purge(context.Background(), id, eraser, r.alive); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.purging, id)
	return nil
}

// resumePurges restarts the purges that the last run left unfinished.
func (r *Replica) resumePurges(ctx context.Context) error {
	ids, err := r.store.Forgotten(ctx)
	for _, id := range ids {
		r.purging[id] = struct{}{}
	}
	for _, id := range ids {
		r.set.Spawn(func() {
			if err := r.purge(id); err != nil && !errors.Is(err, ErrClosed) {
				r.log.Warn("remove forgotten document", "doc", id, "err", err)
			}
		})
	}
	return err
}
