package spaces

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

var errLockedIndex = errors.New("the index has commits that this device cannot read yet, and one may restore a document")

// tickTrash has the deletions counted at intervals, until ctx ends.
func (x *Set) tickTrash(ctx context.Context) {
	for backoff.Sleep(ctx, x.term.Tick()) {
		notify.Send(x.expire)
	}
}

// expiryPass drops the documents whose time in the trash is over, and keeps the keepers informed.
func (w *Workspace) expiryPass(ctx context.Context) error {
	if err := w.dropByNotice(ctx); err != nil || w.me().Keeper {
		return err
	}
	return errors.Join(w.dropExpired(ctx), w.keepRestored(ctx))
}

// dropByNotice drops the purged documents, but for the spared ones. A keeper cannot read the trash, so it drops the expired
// ones by notice too.
func (w *Workspace) dropByNotice(ctx context.Context) error {
	noticed := func() (ids []commit.ID, _ error) {
		isKeeper := w.me().Keeper
		for id, fate := range w.Team().Fates() {
			ends := fate == workspace.Purged || (isKeeper && fate.EndsKeeping())
			if ends && w.local(ctx, id) != nil && !w.hasUnseenWork(ctx, id) {
				ids = append(ids, id)
			}
		}
		return ids, nil
	}
	if ids, _ := noticed(); len(ids) == 0 { // drop would wait for the running fetches
		return nil
	}
	return w.drop(ctx, noticed)
}

// drop forgets the documents that choose returns, as far as they are here and belong to the workspace. No call on this
// device restores one meanwhile, and Run fetches none.
func (w *Workspace) drop(ctx context.Context, choose func() ([]commit.ID, error)) error {
	if err := w.space.fetching.Take(ctx); err != nil {
		return err
	}
	defer w.space.fetching.Unlock()
	if err := w.space.naming.Take(ctx); err != nil {
		return err
	}
	defer w.space.naming.Unlock()

	ids, err := choose()
	if err != nil {
		return err
	}
	docs := w.localOnes(ctx, ids)
	if len(docs) == 0 {
		return nil
	}
	w.index.set.Log.Info("drop deleted documents", "workspace", w.index.id, "count", len(docs))
	defer w.space.announce(w.index.id)
	return w.index.spaces.docs.Forget(ctx, docs...)
}

// localOnes is local for several documents.
func (w *Workspace) localOnes(ctx context.Context, ids []commit.ID) (docs []*Doc) {
	for _, id := range ids {
		if d := w.local(ctx, id); d != nil {
			docs = append(docs, d)
		}
	}
	return docs
}

// dropExpired drops the documents whose count has ended, and on a manager's device tells the keepers. A restore may be
// waiting at another member, so it acts only on an index that it has just synced.
func (w *Workspace) dropExpired(ctx context.Context) error {
	ended, err := w.count(ctx)
	if err != nil {
		return err
	}
	if len(w.localOnes(ctx, w.withoutUnseenWork(ctx, ended)))+len(w.nextExpiries(ended)) == 0 {
		return nil
	}
	if w.isCutOff() { // a member's arrival or the next tick repeats the pass
		return nil
	}
	if err := w.index.members.Sync(ctx); err != nil {
		return err
	}

	return w.drop(ctx, func() ([]commit.ID, error) {
		if err := w.checkReadable(ctx); err != nil {
			return nil, err
		}
		ended, err := w.count(ctx)
		if err != nil {
			return nil, err
		}
		if err := w.sign(ctx, workspace.Expired, w.nextExpiries(ended)); err != nil { // the next pass tries again
			w.index.set.Log.Warn("tell keepers of expired documents", "workspace", w.index.id, "err", err)
		}
		return w.withoutUnseenWork(ctx, ended), nil
	})
}

func (w *Workspace) nextExpiries(ended []commit.ID) []commit.ID {
	return w.Team().NextExpiries(w.index.set.Author, ended, w.index.spaces.term, time.Now())
}

// isCutOff reports whether the workspace has other members or keepers, and none can be asked now.
func (w *Workspace) isCutOff() bool {
	return !w.IsAlone() && (!w.index.station.Online() || len(w.suppliers()) == 0)
}

// checkReadable fails while commits of the index wait for a key.
func (w *Workspace) checkReadable(ctx context.Context) error {
	return w.index.stored.Use(ctx, func(s *stored.State) error {
		if s.Core.Locked() > 0 {
			return errLockedIndex
		}
		return nil
	})
}

// count advances the trash's clock, begins and ends the counts of deletions, and returns the documents whose time is over.
// Only expiryPass calls it, so no two calls overlap.
func (w *Workspace) count(ctx context.Context) (ended []commit.ID, _ error) {
	l, err := w.listing(ctx)
	if err != nil {
		return nil, err
	}

	// A touch is noted before the listing changes. In this order, no deletion is seen without the touch that has made it.
	deletions := l.Deletions()
	touched, touchedAll := w.space.toRecount.take()
	counts, err := w.recount(ctx, deletions, touched, touchedAll)
	if err != nil {
		w.space.toRecount.putBack(touched, touchedAll)
		return nil, err
	}

	for id, count := range counts.byDoc {
		if w.index.spaces.term.Left(deletions[id], count, counts.clock) == 0 {
			ended = append(ended, id)
		}
	}
	return ended, nil
}

// trashCounts is the record of a workspace's trash.
type trashCounts struct {
	clock store.TrashClock
	byDoc map[commit.ID]store.TrashCount
}

// recount brings the stored counts in line with the deletions, and returns them. Those of touched entries begin again.
func (w *Workspace) recount(ctx context.Context, deletions map[commit.ID]workspace.Deletion, touched []commit.ID, touchedAll bool) (now trashCounts, _ error) {
	maps.DeleteFunc(deletions, func(id commit.ID, _ workspace.Deletion) bool {
		return w.Team().Fate(id).EndsKeeping() && w.local(ctx, id) == nil // the notice says that it is gone
	})
	if len(deletions) == 0 && w.space.countsNothing.Load() {
		return now, nil
	}

	records := w.index.set.Store
	old, err := records.TrashCounts(ctx, w.index.id)
	if err != nil {
		return now, err
	}
	clock, err := records.TrashClock(ctx, w.index.id)
	if err != nil {
		return now, err
	}
	now = trashCounts{w.index.spaces.term.Advance(clock, time.Now()), make(map[commit.ID]store.TrashCount)}

	// A count goes on only for the same deletion, and by the clock that has begun it.
	slices.SortFunc(touched, commit.ID.Compare)
	var begun []store.TrashCount
	for id, deletion := range deletions {
		count, counted := old[id]
		_, isTouched := slices.BinarySearchFunc(touched, id, commit.ID.Compare)
		if !counted || count.Deletion != deletion || isTouched || touchedAll || clock.Read.IsZero() {
			count = store.TrashCount{Doc: id, Deletion: deletion, Since: now.clock.Elapsed}
			begun = append(begun, count)
		}
		now.byDoc[id] = count
	}

	var obsolete []commit.ID
	for id := range old {
		if _, goesOn := now.byDoc[id]; !goesOn {
			obsolete = append(obsolete, id)
		}
	}
	isEmpty := len(old)+len(begun) == 0
	w.space.countsNothing.Store(isEmpty)
	if isEmpty { // an empty trash needs no clock
		return now, nil
	}
	return now, w.storeCounts(ctx, now.clock, obsolete, begun)
}

func (w *Workspace) storeCounts(ctx context.Context, clock store.TrashClock, obsolete []commit.ID, begun []store.TrashCount) error {
	turn, err := w.index.stored.TakeTurn(ctx) // the turn keeps out Forget
	if err != nil {
		return err
	}
	defer turn.End()
	return w.index.set.Store.SetTrash(ctx, w.index.id, clock, obsolete, begun)
}

// keepRestored brings the documents back to the keepers that were restored although a manager had declared them expired.
func (w *Workspace) keepRestored(ctx context.Context) error {
	l, err := w.listing(ctx)
	if err != nil {
		return err
	}

	// A keeper refuses an offer that overtakes the notice, and a refusal is final. So each pass offers them again.
	var unnoticed []commit.ID
	for id, fate := range w.Team().Fates() {
		if !w.isInUse(l, id) || w.local(ctx, id) == nil {
			continue
		}
		if fate == workspace.Expired {
			unnoticed = append(unnoticed, id)
			continue
		}
		for _, keeper := range w.Team().Members.Filter(roster.IsKeeper) {
			w.index.spaces.docs.OfferAgain(id, keeper.Card.Device)
		}
	}
	if len(unnoticed) == 0 || w.me().Role < commit.Manage {
		return nil
	}

	if err := w.checkReadable(ctx); err != nil {
		return err
	}
	if err := w.sign(ctx, workspace.Restored, unnoticed); err != nil {
		return err
	}
	w.index.members.SyncBriefly(ctx) // the notice makes the next pass due, whose offers must follow it
	return nil
}
