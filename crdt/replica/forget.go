package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/dropped"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// erasuresMax is how many documents share one erasure, during which the database takes no other write.
const erasuresMax = 256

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

// forget deletes documents. They disappear in their order, up to the first that fails, and are then purged together.
func (r *Replica) forget(ctx context.Context, docs ...*Doc) error {
	var ids []commit.ID
	var failed error
	for _, d := range docs {
		failed = d.markForgotten(ctx)
		if failed != nil {
			break
		}
		ids = append(ids, d.id)
	}
	if len(ids) == 0 {
		return failed
	}
	return cmp.Or(failed, r.awaitPurge(ctx, ids))
}

// markForgotten makes a document disappear. Its data stays until it is purged.
func (d *Doc) markForgotten(ctx context.Context) error {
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
	return nil
}

// awaitPurge purges forgotten documents in the background, and waits for that until ctx ends.
func (r *Replica) awaitPurge(ctx context.Context, ids []commit.ID) error {
	swept := make(chan error, 1)
	if !r.set.Spawn(func() { swept <- r.purge(ids) }) {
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

// purge deletes the data of forgotten documents. It stops early if the replica is closed.
func (r *Replica) purge(ids []commit.ID) error {
	var failed error
	for part := range slices.Chunk(ids, erasuresMax) {
		failed = cmp.Or(failed, r.purgeTogether(context.Background(), part))
	}
	return failed
}

// purgeTogether purges documents with one erasure, since each rewrites files of the database. One that fails stops no other.
func (r *Replica) purgeTogether(ctx context.Context, ids []commit.ID) error {
	var due erasure
	var purged []commit.ID
	var failed error
	for _, id := range ids {
		if err := r.purgeKeys(ctx, id, &due); err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		purged = append(purged, id)
	}
	if len(due.prefixes) > 0 {
		if err := r.o.Store.(store.Eraser).Erase(ctx, due.prefixes); err != nil {
			return fmt.Errorf("erase forgotten documents: %w", err)
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range purged {
		delete(r.purging, id)
	}
	return failed
}

// purgeKeys deletes a document's keys. If the store is an Eraser, it adds their bytes to an erasure.
func (r *Replica) purgeKeys(ctx context.Context, id commit.ID, due *erasure) error {
	if before := r.o.BeforeErase; before != nil {
		if err := before(id); err != nil {
			return err
		}
	}
	if err := r.confirmations.Forget(ctx, id); err != nil {
		return err
	}
	if err := r.set.Dropped.Delete(ctx, id); err != nil { // before Purge, which removes the marker that makes a restart try again
		return err
	}
	var eraser store.Eraser
	if _, ok := r.o.Store.(store.Eraser); ok {
		eraser = dropped.Eraser{Eraser: due, Doc: id}
	}
	return r.store.Purge(ctx, id, eraser, r.alive)
}

// An erasure is a store.Eraser that only collects its prefixes. They include the marker of each purge, so a crash before the
// real erasure leaves the purge pending.
type erasure struct{ prefixes []string }

func (e *erasure) Erase(_ context.Context, prefixes []string) error {
	e.prefixes = append(e.prefixes, prefixes...)
	return nil
}

// resumePurges restarts the purges that the last run left unfinished.
func (r *Replica) resumePurges(ctx context.Context) error {
	ids, err := r.store.Forgotten(ctx)
	for _, id := range ids {
		r.purging[id] = struct{}{}
	}
	if len(ids) == 0 {
		return err
	}
	r.set.Spawn(func() {
		if err := r.purge(ids); err != nil && !errors.Is(err, ErrClosed) {
			r.log.Warn("remove forgotten document", "err", err)
		}
	})
	return err
}
