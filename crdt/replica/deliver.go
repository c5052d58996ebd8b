package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// WaitDelivered waits until another member or a keeper of a private document has the commits on disk, by default the current
// heads. It retries until ctx ends, also while the replica is offline, and returns nil at once if the document has no
// other member. The zero ID, which Update returns for no edits, is ignored.
//
// It fails at once with [crdt.ErrMissing] for a commit that is not here, [crdt.ErrVersion] for a document that is not
// private, and [ErrOffline] without a host. The error is [crdt.ErrRole] after a removal, and if a demotion has voided an
// edit of this device among the commits or their ancestors. [Doc.Sync] tries once and pulls from several members;
// [Doc.WaitKept] waits for a keeper and the attachments.
func (d *Doc) WaitDelivered(ctx context.Context, heads ...commit.ID) error {
	heads = slices.DeleteFunc(slices.Clone(heads), func(id commit.ID) bool { return id == commit.ID{} })
	err := d.stored.WhileOpen(ctx, func(ctx context.Context) (err error) {
		p, ok := d.asPrivate()
		if !ok {
			return fmt.Errorf("only a private document confirms delivery: %w", crdt.ErrVersion)
		}
		if heads, err = d.headsToKeep(ctx, heads); err != nil {
			return err
		}
		if err := p.checkVoided(ctx, heads); err != nil {
			return err
		}
		if err := p.deliver(ctx, heads); err != nil {
			return err
		}
		return p.checkVoided(ctx, heads) // the delivery may have brought a demotion
	})
	if err != nil {
		return fmt.Errorf("deliver commits of %s: %w", d.id, err)
	}
	return nil
}

// checkVoided fails if the commits or their ancestors include a void edit of this device. Members store such a commit,
// but none shows its edits. Once a compaction has dropped it, its rescue stands for it.
func (d *privateDoc) checkVoided(ctx context.Context, heads []commit.ID) error {
	role, err := d.stored.Role(ctx, d.replica.author)
	if err != nil || role >= commit.Write { // the role makes a device's earlier edits valid again
		return err
	}
	rescued, err := d.stored.Recoverable(ctx)
	if err != nil {
		return err
	}
	return d.stored.Use(ctx, func(s *stored.State) error {
		lost := slices.DeleteFunc(slices.Clone(rescued), s.Stores)
		id, void, err := s.Core.VoidEdit(heads...)
		if void {
			lost = append(lost, []commit.ID{id})
		}
		if err != nil || len(lost) == 0 {
			return err
		}
		return fmt.Errorf("%w: some edits are void, since this device has lost its role; recover them: %s",
			crdt.ErrRole, d.stored.ForkCommand(lost[len(lost)-1]))
	})
}

func (d *privateDoc) deliver(ctx context.Context, heads []commit.ID) error {
	r := d.replica
	for n := 0; ; n++ {
		// Each round reads the members again, since they may have changed. Without any there is no receiver, unless a
		// keeper is about to be added.
		online, flipped := r.station.Switch.State()
		awaitsKeeper := r.keeperClient.Adding(d.id)
		circle, err := d.mesh.ReadCircle(ctx)
		err = errors.Join(err, d.stored.CheckRemoved(), ctx.Err())
		switch {
		case err != nil:
			return err
		case circle.Len() == 0 && !awaitsKeeper:
			return nil
		case r.o.Host == nil:
			return ErrOffline
		}

		// Offline, again stays nil: only a change of the online state starts the next round.
		var again <-chan time.Time
		err = ErrOffline
		if online {
			if err = d.pushToAny(ctx, circle, heads); err == nil {
				return nil
			}
			r.mesh.DialSoon(circle)
			if awaitsKeeper {
				r.keeperClient.HurryAll()
			}
			again = time.After(retry.Pause(n))
		}

		select {
		case <-again:
		case <-flipped:
			n = 0
		case <-d.stored.Gone():
			return ErrUnknown
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// pushToAny delivers the commits to all connected neighbours at once, and returns nil when the first has them on disk.
func (d *privateDoc) pushToAny(ctx context.Context, circle *mesh.Circle, heads []commit.ID) error {
	ctx, cancel := context.WithCancel(meshsync.NoDial(ctx))
	defer cancel()
	neighbours := d.replica.mesh.Audience(circle)
	results := make(chan error)
	for _, p := range neighbours {
		go func() { results <- d.deliverTo(ctx, p, heads) }()
	}
	failure := ErrUnreachable
	for range neighbours {
		if err := <-results; err == nil {
			failure = nil
			cancel()
		} else if failure != nil && ctx.Err() == nil {
			failure = fmt.Errorf("%w: %w", ErrUnreachable, err)
		}
	}
	return failure
}

// deliverTo pushes commits to a member. A writer then pulls: the member also confirms
// a commit that is void by a demotion of which this device has not heard.
func (d *privateDoc) deliverTo(ctx context.Context, to peer.ID, heads []commit.ID) error {
	for part := range slices.Chunk(heads, wire.LandmarksMax) {
		if err := d.push(ctx, to, part); err != nil {
			return err
		}
	}
	role, err := d.stored.Role(ctx, d.replica.author)
	if err != nil || role < commit.Write {
		return err
	}
	err = retry.Do(ctx, stream.IdleTimeout, station.IsBusy, func() error { _, err := d.carrier.Pull(ctx, to); return err })
	if err != nil { // the member has the commits all the same
		d.replica.log.Debug("pull after a delivery", "doc", d.id, "peer", to, "err", err)
	}
	return nil
}

// WaitKept waits until a keeper has on disk the commits, by default the current heads, and every attachment of the
// document that this node holds. This node may then go offline, or be lost, without losing them. By default it also
// waits until linked devices can learn of the document from that keeper.
//
// It dials the keepers, and retries until ctx ends. It fails at once with [ErrNoKeeper] if the document has none, and
// with [ErrQuota], [ErrNotServed] or [ErrKeeperFailed] when every keeper has refused. The zero ID, which Update returns
// for no edits, is ignored.
func (d *Doc) WaitKept(ctx context.Context, heads ...commit.ID) error {
	heads = slices.DeleteFunc(slices.Clone(heads), func(id commit.ID) bool { return id == commit.ID{} })
	err := d.stored.WhileOpen(ctx, func(ctx context.Context) error {
		if err := d.keepEntry(ctx); err != nil {
			return err
		}
		keepers, err := d.replica.keeperClient.Others(ctx, handle{d})
		if err != nil {
			return err
		}
		var index commit.ID
		if len(heads) == 0 {
			if index, err = d.replica.links.ShareNow(ctx, handle{d}); err != nil {
				return err
			}
		}
		if heads, err = d.headsToKeep(ctx, heads); err != nil {
			return err
		}
		return d.replica.keeperClient.Wait(ctx, handle{d}, keepers, heads, index)
	})
	if err != nil {
		return fmt.Errorf("wait for a keeper: %w", err)
	}
	return nil
}

// headsToKeep checks the commits that the caller has named, or else returns the current heads.
func (d *Doc) headsToKeep(ctx context.Context, named []commit.ID) ([]commit.ID, error) {
	has, err := d.stored.Has(ctx, named...)
	switch {
	case err != nil:
		return nil, err
	case !has:
		return nil, fmt.Errorf("a commit is not on this node: %w", crdt.ErrMissing)
	case len(named) == 0:
		return d.stored.Heads(ctx)
	}
	return named, nil
}

// Synced is the former name of WaitKept.
//
// Deprecated: Use [Doc.WaitKept].
func (d *Doc) Synced(ctx context.Context, heads ...commit.ID) error {
	return d.WaitKept(ctx, heads...)
}

// Delivered is the former name of WaitDelivered.
//
// Deprecated: Use [Doc.WaitDelivered].
func (d *Doc) Delivered(ctx context.Context, heads ...commit.ID) error {
	return d.WaitDelivered(ctx, heads...)
}

// ErrUnreachable means that a document has other members, and that none of them could be synced with.
var ErrUnreachable = stream.ErrUnreachable

// Sync pulls a private document from its reachable members and pushes it to them, now. Of a large group it picks about
// seven, which pass the commits on. It succeeds if one of them has all of this node's commits on disk afterwards, or if
// the document has no other member. Otherwise the error is [ErrUnreachable], or [crdt.ErrRole] after a removal.
//
// Documents sync without it: call it before a decision that needs the latest state, or before going offline.
func (d *Doc) Sync(ctx context.Context) error {
	if err := d.stored.Alive(); err != nil {
		return err
	}
	return d.replica.set.AdmitCall(ctx, func(ctx context.Context) error {
		if err := d.sync(ctx); err != nil {
			return fmt.Errorf("sync %s: %w", d.id, err)
		}
		return nil
	})
}

func (d *Doc) sync(ctx context.Context) error {
	p, ok := d.asPrivate()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case d.stored.InUpdate():
		return ErrInUpdate
	case !ok:
		return crdt.ErrVersion
	}
	return p.syncReachable(ctx)
}

// syncReachable pulls from the members that can be reached, and pushes to them.
func (d *privateDoc) syncReachable(ctx context.Context) error {
	circle, err := d.mesh.ReadCircle(ctx)
	switch {
	case err != nil || circle.Len() == 0:
		return err
	case !d.replica.station.Online():
		return fmt.Errorf("%w: %w", ErrUnreachable, ErrOffline)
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
	failure := ErrUnreachable
	for _, err := range errs {
		if err == nil || errors.Is(err, station.ErrRemoved) {
			return err
		}
		failure = fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%w: %w", failure, ctx.Err())
	}
	return failure
}

func (d *privateDoc) syncWith(ctx context.Context, p peer.ID) error {
	if err := retry.Do(ctx, stream.IdleTimeout, station.IsBusy, func() error { _, err := d.carrier.Pull(ctx, p); return err }); err != nil {
		return err
	}
	heads, err := d.stored.Heads(ctx)
	if err != nil {
		return err
	}
	return d.push(ctx, p, heads)
}

// push asks a member to fetch these commits from this node. A nil error means that the member has them on disk.
func (d *privateDoc) push(ctx context.Context, to peer.ID, heads []commit.ID) error {
	request := wire.Request{Kind: wire.Push, Have: heads[:min(len(heads), wire.LandmarksMax)]}
	once := func() error {
		st, err := d.carrier.RequestOK(ctx, nil, to, request)
		if err == nil {
			st.Release()
		}
		return err
	}
	err := retry.Do(ctx, stream.Timeout, station.IsBusy, func() error { return redial.Across(ctx, d.replica.o.Host, to, once) })
	if err != nil {
		return fmt.Errorf("push %s to %s: %w", d.id, to, err)
	}
	return nil
}

// answerPush fetches the commits that a member names. If that takes long it goes on in the background, and the answer is
// Busy: the client would take silence for a dead stream.
func (d *privateDoc) answerPush(ctx context.Context, st *stream.Stream, from peer.ID, heads []commit.ID) error {
	done := d.mesh.PullHeads(from, heads)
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
func (d *privateDoc) stores(ctx context.Context, ids []commit.ID) (all bool) {
	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return false
	}
	defer turn.End()
	err = turn.Use(ctx, func(s *stored.State) error { all = s.Stores(ids); return nil })
	return err == nil && all
}
