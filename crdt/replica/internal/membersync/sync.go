package membersync

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// BriefTime is how long a call waits for members if it can go on without them, and loses nothing by that.
const BriefTime = 5 * time.Second

// pullBrieflyTime is how long a call that is about to fail waits for the commits that would let it succeed.
const pullBrieflyTime = 2 * time.Second

// Sync pulls and pushes now: see replica.Doc.Sync.
func (d *Doc) Sync(ctx context.Context) error {
	if err := d.stored.WhileOpen(ctx, d.syncReachable); err != nil {
		return fmt.Errorf("sync %s: %w", d.stored.ID(), err)
	}
	return nil
}

// syncReachable pulls from the members that can be reached, and pushes to them.
func (d *Doc) syncReachable(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	circle, err := d.mesh.ReadCircle(ctx)
	switch {
	case err != nil || circle.Len() == 0:
		return err
	case !d.station.Online():
		return fmt.Errorf("%w: %w", stream.ErrUnreachable, netswitch.ErrOffline)
	}

	// Sync with all reachable members at once.
	peers := d.mesh.Reachable(ctx, circle)
	errs := make([]error, len(peers))
	var syncs sync.WaitGroup
	for i, p := range peers {
		syncs.Go(func() { errs[i] = d.syncWith(ctx, p) })
	}
	syncs.Wait()

	// One success is enough, unless a peer earlier in the list has proven this device's removal.
	failure := stream.ErrUnreachable
	for _, err := range errs {
		if err == nil || errors.Is(err, station.ErrRemoved) {
			return err
		}
		failure = fmt.Errorf("%w: %w", stream.ErrUnreachable, err)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", failure, ctx.Err())
	}
	return failure
}

func (d *Doc) syncWith(ctx context.Context, p peer.ID) error {
	if err := d.pull(ctx, p); err != nil {
		return err
	}
	heads, err := d.stored.Heads(ctx)
	if err != nil {
		return err
	}
	return d.push(ctx, p, heads)
}

// Hear returns nil once a member has this device's commits, and this device has all that the member has made in answer.
func (d *Doc) Hear(ctx context.Context, member commit.Author) error {
	if !d.station.Online() {
		return netswitch.ErrOffline
	}
	p := roster.Peer(member)
	return d.stored.WhileOpen(ctx, func(ctx context.Context) error {
		if err := d.mesh.Mesh().Search(ctx, member, peer.AddrInfo{ID: p}); err != nil {
			return err
		}
		if err := d.syncWith(ctx, p); err != nil {
			return err
		}
		return d.pull(ctx, p)
	})
}

// pull pulls from a member, and waits while that is busy.
func (d *Doc) pull(ctx context.Context, from peer.ID) error {
	return retry.Do(ctx, stream.IdleTimeout, station.IsBusy, func() error { _, err := d.carrier.Pull(ctx, from); return err })
}

// SyncBriefly syncs with the members that answer in time, and reports whether Sync has succeeded. The caller goes on
// in any case.
func (d *Doc) SyncBriefly(ctx context.Context) bool {
	if d.stored.Alive() != nil || !d.station.Online() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, BriefTime)
	defer cancel()
	err := d.Sync(ctx)
	if err != nil {
		d.set.Log.Debug("sync briefly", "doc", d.stored.ID(), "err", err)
	}
	return err == nil
}

// PullBriefly pulls from the connected neighbours that answer in time. The caller goes on in any case.
func (d *Doc) PullBriefly(ctx context.Context) {
	if !d.station.Online() {
		return
	}
	ctx, cancel := context.WithTimeout(meshsync.NoDial(ctx), pullBrieflyTime)
	defer cancel()
	var pulls sync.WaitGroup
	connected := func(a commit.Author) bool { return redial.Connected(d.station.Host, roster.Peer(a)) }
	for _, a := range d.mesh.Circle().Neighbours(connected) {
		p := roster.Peer(a)
		pulls.Go(func() {
			_ = retry.Do(ctx, pullBrieflyTime, station.IsBusy, func() error { _, err := d.carrier.Pull(ctx, p); return err })
		})
	}
	pulls.Wait()
}
