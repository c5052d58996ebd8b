package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/docerr"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// ErrUnreachable means that a document has other members, and that none of them could be synced with.
var ErrUnreachable = docerr.ErrUnreachable

// Sync pulls a private document from its reachable members and pushes it to them, now. Of a large group it picks about
// seven, which pass the commits on. It succeeds if one of them has all of this node's commits on disk afterwards, or if
// the document has no other member. Otherwise the error is [ErrUnreachable], or [crdt.ErrRole] after a removal.
//
// Documents sync without it: call it before a decision that needs the latest state, or before going offline.
func (d *Doc) Sync(ctx context.Context) error {
	if err := d.alive(); err != nil {
		return err
	}
	return d.replica.admitCall(ctx, func(ctx context.Context) error {
		if err := d.sync(ctx); err != nil {
			return fmt.Errorf("sync %s: %w", d.id, err)
		}
		return nil
	})
}

func (d *Doc) sync(ctx context.Context) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case d.editor.Inside():
		return ErrInUpdate
	case !d.private:
		return crdt.ErrVersion
	}
	circle, err := d.readCircle(ctx)
	switch {
	case err != nil || circle.Len() == 0:
		return err
	case !d.replica.Online():
		return fmt.Errorf("%w: %w", ErrUnreachable, ErrOffline)
	}
	peers := d.reachable(ctx, circle)
	errs := make([]error, len(peers))
	var syncs sync.WaitGroup
	for i, p := range peers {
		syncs.Go(func() { errs[i] = d.syncWith(ctx, p) })
	}
	syncs.Wait()
	failure := ErrUnreachable
	for _, err := range errs {
		if err == nil || errors.Is(err, errRemoved) {
			return err
		}
		failure = fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", failure, ctx.Err())
	}
	return failure
}

func (d *Doc) syncWith(ctx context.Context, p peer.ID) error {
	if err := retry.Do(ctx, stream.IdleTimeout, isBusy, func() error { _, err := d.pull(ctx, p); return err }); err != nil {
		return err
	}
	heads, err := d.Heads(ctx)
	if err != nil {
		return err
	}
	return d.push(ctx, p, heads)
}

// push has a member fetch these commits from this node. Without an error it has them on disk.
func (d *Doc) push(ctx context.Context, to peer.ID, heads []commit.ID) error {
	request := wire.Request{Kind: wire.Push, Have: heads[:min(len(heads), wire.LandmarksMax)]}
	once := func() error {
		st, err := d.requestOK(ctx, nil, to, request)
		if err == nil {
			st.Release()
		}
		return err
	}
	err := retry.Do(ctx, stream.Timeout, isBusy, func() error { return redial.Across(ctx, d.replica.o.Host, to, once) })
	if err != nil {
		return fmt.Errorf("push %s to %s: %w", d.id, to, err)
	}
	return nil
}

// answerPush fetches the commits that a member names. If that takes long it goes on in the background, and the answer is
// Busy: the client would take silence for a dead stream.
func (d *Doc) answerPush(ctx context.Context, st *stream.Stream, from peer.ID, heads []commit.ID) error {
	done := make(chan error, 1)
	d.replica.queue(from, d, errand{heads: heads, done: done})
	wait, cancel := context.WithTimeout(ctx, stream.IdleTimeout/2)
	defer cancel()
	select {
	case <-wait.Done():
		st.Reply(wire.Busy)
		return nil
	case err := <-done:
		if err != nil {
			return err
		}
	}
	if !d.stores(ctx, heads) {
		return fmt.Errorf("fetch pushed commits: %w", crdt.ErrMissing)
	}
	st.Reply(wire.OK)
	return nil
}

// stores reports whether these commits are on disk. It waits for a write in progress.
func (d *Doc) stores(ctx context.Context, ids []commit.ID) (all bool) {
	if d.enter(ctx) != nil {
		return false
	}
	defer d.turn.Unlock()
	err := d.useInTurn(ctx, func(s *state) error { all = s.stores(ids); return nil })
	return err == nil && all
}
