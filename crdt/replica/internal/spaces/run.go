package spaces

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// passPause is the least time between two passes over the workspaces, so that a burst of changes costs one.
	passPause = 100 * time.Millisecond
	// The pause before a failed pass is repeated doubles from passRetryMin to passRetryMax.
	passRetryMin = time.Second
	passRetryMax = time.Minute
)

// errDeferred ends a pass that is left to another device for now.
var errDeferred = errors.New("the author of the last change of members may still be at work")

// Run amends, fetches and drops the documents of all workspaces, and removes the members who ask for it, until ctx ends.
// Each job has its own loop, so that no download delays a removal.
func (x *Set) Run(ctx context.Context) {
	arrivals := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if device, err := roster.Device(c.RemotePeer()); err == nil && x.mesh.Knows(device) {
			notify.Send(x.fetch)
			notify.Send(x.expire)
		}
	}}
	x.station.Host.Network().Notify(arrivals)
	defer x.station.Host.Network().StopNotify(arrivals)

	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { x.tickTrash(ctx) })
	loops.Go(func() { x.repeatPass(ctx, x.expire, (*Workspace).expiryPass) })
	loops.Go(func() { x.repeatPass(ctx, x.dismiss, (*Workspace).leavePass) })
	loops.Go(func() { x.repeatPass(ctx, x.fetch, unlessKeeper((*Workspace).fetchPass)) })
	x.repeatPass(ctx, x.tend, unlessKeeper((*Workspace).tendPass))
}

// A pass does the work of one job that is due in a workspace.
type pass func(*Workspace, context.Context) error

// unlessKeeper confines a pass to the workspaces in which this device reads.
func unlessKeeper(p pass) pass {
	return func(w *Workspace, ctx context.Context) error {
		if w.me().Keeper {
			return nil
		}
		return p(w, ctx)
	}
}

// repeatPass runs a pass over the workspaces of which this device is a member, after each token and again after a failure.
func (x *Set) repeatPass(ctx context.Context, wake <-chan struct{}, p pass) {
	for failures := 0; ; {
		x.findIndexes(ctx)
		began := time.Now()
		var failed error
		for _, w := range x.joined() {
			if w.me().Role > commit.None && w.index.stored.CheckRemoved() == nil {
				failed = errors.Join(failed, p(w, ctx))
			}
		}

		// A failed pass rests as long as it has worked, since entries of lost documents make every pass fail.
		var again <-chan time.Time
		rest := passPause
		switch {
		case failed == nil:
			failures = 0
		case errors.Is(failed, errDeferred):
			again = time.After(passRetryMin)
		default:
			x.set.Log.Debug("follow workspaces", "err", failed)
			again = time.After(retry.Jitter(backoff.Delay(passRetryMin, passRetryMax, failures)))
			rest += min(time.Since(began), passRetryMax)
			failures++
		}

		if !backoff.Sleep(ctx, rest) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-wake:
			failures = min(failures, 1)
		case <-again:
		}
	}
}

// findIndexes loads the indexes that documents name and that have no record, since an earlier release has stored them.
func (x *Set) findIndexes(ctx context.Context) {
	for _, sp := range x.list() {
		if sp.workspace() != nil {
			continue
		}
		for _, d := range x.docs.List() {
			if sp.key.MayName(d.id) {
				_ = d.stored.Touch(ctx) // a damaged index has reported itself
			}
		}
	}
}

func (w *Workspace) fetchPass(ctx context.Context) error {
	if err := w.space.fetching.Take(ctx); err != nil {
		return err
	}
	defer w.space.fetching.Unlock()
	return w.workOff(ctx, &w.space.toFetch, FetchesMax, func(l *workspace.Listing, id commit.ID) error {
		if !l.Has(id) && !w.space.doc(id).IsArriving() {
			return nil
		}
		if w.isGone(ctx, l, id) {
			return nil
		}
		return w.fetch(ctx, id)
	})
}

func (w *Workspace) tendPass(ctx context.Context) error {
	listErr := w.workOff(ctx, &w.space.toList, 1, func(l *workspace.Listing, id commit.ID) error {
		if l.Name(id) != "" || w.space.doc(id) == nil {
			return nil
		}
		return w.relist(ctx, id)
	})
	if w.space.deferral() > 0 {
		return errDeferred
	}

	err := w.workOff(ctx, &w.space.toTend, TendsMax, func(_ *workspace.Listing, id commit.ID) error {
		d := w.local(ctx, id)
		if d == nil {
			return nil
		}
		err := w.tendIntact(ctx, d, SettleOptions{})
		if !d.isSettled(w.Team()) { // it may wait for something that is no commit, such as a rebuild
			w.space.toTend.add(id)
		}
		return err
	})
	return cmp.Or(err, listErr)
}

// relist enters a document under its last name, if the index lacks its entry or that name. A crash may have interrupted
// Create, a removal may have voided the entry, or a writer may have deleted it.
func (w *Workspace) relist(ctx context.Context, id commit.ID) error {
	sp := w.space
	if err := sp.naming.Take(ctx); err != nil {
		return err
	}
	defer sp.naming.Unlock()
	if sp.doc(id) == nil || w.Team().Role(w.index.set.Author) < commit.Write {
		return nil
	}

	var l *workspace.Listing
	err := w.index.stored.UseSealed(ctx, func(s *stored.State) error {
		l = listingOf(s)
		if l.Name(id) != "" { // it has just arrived
			return nil
		}
		return sp.past.Read(s.Core, s.Blocks, store.IDs(s.Tip.Heads))
	})
	if err != nil {
		return err
	}

	name := sp.past.Of(id)
	lostName := name != "" && l.Name(id) == ""
	if l.Has(id) && !lostName {
		return nil
	}
	return w.list(ctx, id, name)
}
