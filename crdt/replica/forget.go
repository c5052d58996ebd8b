package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/dropped"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// erasuresMax is how many documents share one erasure. It rewrites about the same files for many as for a few.
	erasuresMax = 8192
	// The purge of forgetSoon waits until no document has followed for purgePause, up to purgePausesMax times.
	purgePause     = time.Second
	purgePausesMax = 20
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

// forget deletes documents. They disappear in their order, up to the first that fails, and are then purged together.
func (r *Replica) forget(ctx context.Context, docs ...*Doc) error {
	ids, failed := r.markForgotten(ctx, docs)
	if len(ids) == 0 {
		return failed
	}
	return cmp.Or(failed, r.awaitPurge(ctx, ids))
}

// markForgotten makes documents disappear, and returns those that have. Their data stays until it is purged.
func (r *Replica) markForgotten(ctx context.Context, docs []*Doc) (ids []commit.ID, _ error) {
	var all []*stored.Doc
	for _, d := range docs {
		all = append(all, &d.stored)
	}

	for len(ids) < len(docs) {
		rest := docs[len(ids):]
		n, err := r.set.Forget(ctx, all[len(ids):], func(i int) { rest[i].unregister() })
		if err != nil {
			return ids, err
		}
		for _, d := range rest[:n] {
			d.stored.AwaitTasks()
			d.forgetPeers(ctx)
			ids = append(ids, d.id)
		}
	}
	return ids, nil
}

// forgetSoon is forget for one of many. A workspace's document disappears, and is purged in the background together with
// those that follow it.
func (r *Replica) forgetSoon(ctx context.Context, d *Doc) error {
	if !r.isLabelledPage(ctx, d) {
		return r.forget(ctx, d)
	}
	if _, err := r.markForgotten(ctx, []*Doc{d}); err != nil {
		return err
	}

	r.mu.Lock()
	r.unpurged = append(r.unpurged, d.id)
	isFirst := len(r.unpurged) == 1
	r.mu.Unlock()
	if isFirst {
		r.set.Spawn(func() { r.purgeAndLog(r.gatherUnpurged()) }) // after Close, the next Open purges it
	}
	return nil
}

// isLabelledPage reports whether a document belongs to a workspace, as far as that shows without loading it.
func (r *Replica) isLabelledPage(ctx context.Context, d *Doc) bool {
	first, err := r.store.Block(ctx, d.id)
	if err != nil { // it was compacted
		return d.place != nil && d.place.IsPage()
	}
	kind, _ := workspace.OfFirst(d.id, first)
	return kind == workspace.Document
}

// gatherUnpurged takes the documents of forgetSoon, once no further one follows.
func (r *Replica) gatherUnpurged() []commit.ID {
	for pauses, seen := 1, 1; ; pauses++ {
		isOpen := backoff.SleepUnless(r.set.Closed(), purgePause)
		r.mu.Lock()
		ids := r.unpurged
		isLast := !isOpen || len(ids) == seen || pauses == purgePausesMax
		if isLast {
			r.unpurged = nil
		}
		r.mu.Unlock()

		if isLast {
			return ids
		}
		seen = len(ids)
	}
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

// purgeAndLog is purge for the background.
func (r *Replica) purgeAndLog(ids []commit.ID) {
	if err := r.purge(ids); err != nil && !errors.Is(err, ErrClosed) {
		r.log.Warn("remove forgotten document", "err", err)
	}
}

// purgeTogether purges documents with one erasure, since each rewrites files of the database. One that fails stops no other.
func (r *Replica) purgeTogether(ctx context.Context, ids []commit.ID) error {
	var ready []commit.ID
	var failed error
	for _, id := range ids {
		if err := r.purgeRecords(ctx, id); err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		ready = append(ready, id)
	}

	var eraser store.Eraser
	if e, ok := r.o.Store.(store.Eraser); ok {
		eraser = dropped.Eraser{Eraser: e, Docs: ready}
	}
	purged, err := r.store.Purge(ctx, ready, eraser, r.alive)

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range purged {
		delete(r.purging, id)
	}
	return cmp.Or(failed, err)
}

// purgeRecords deletes what others than the store have of a document. It precedes the store's purge, which removes the
// marker that makes a restart try again.
func (r *Replica) purgeRecords(ctx context.Context, id commit.ID) error {
	if before := r.o.BeforeErase; before != nil {
		if err := before(id); err != nil {
			return err
		}
	}
	if err := r.confirmations.Forget(ctx, id); err != nil {
		return err
	}
	return r.set.Dropped.Delete(ctx, id)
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
	r.set.Spawn(func() { r.purgeAndLog(ids) })
	return err
}
