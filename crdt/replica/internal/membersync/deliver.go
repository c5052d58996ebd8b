package membersync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/keeper"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// CheckVoided fails if the commits or their ancestors include a void edit of this device. Members store such a commit,
// but none shows its edits. Once a compaction has dropped it, its rescue stands for it.
func (d *Doc) CheckVoided(ctx context.Context, heads []commit.ID) error {
	role, err := d.stored.Role(ctx, d.set.Author)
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

// Deliver retries until a member or keeper has the commits on disk.
func (d *Doc) Deliver(ctx context.Context, keepers *keeper.Client, heads []commit.ID) error {
	for n := 0; ; n++ {
		// Each round reads the members again, since they may have changed. Without any there is no receiver, unless a
		// keeper is about to be added.
		online, flipped := d.station.Switch.State()
		awaitsKeeper := keepers.Adding(d.stored.ID())
		circle, err := d.mesh.ReadCircle(ctx)
		err = errors.Join(err, d.stored.CheckRemoved(), ctx.Err())
		switch {
		case err != nil:
			return err
		case circle.Len() == 0 && !awaitsKeeper:
			return nil
		case d.station.Host == nil:
			return netswitch.ErrOffline
		}

		// Offline, again stays nil: only a change of the online state starts the next round.
		var again <-chan time.Time
		err = netswitch.ErrOffline
		if online {
			if err = d.pushToAny(ctx, circle, heads); err == nil {
				return nil
			}
			d.mesh.Mesh().DialSoon(circle)
			keepers.CheckAllSoon(d.stored.ID(), circle)
			if awaitsKeeper {
				keepers.HurryAll()
			}
			again = time.After(retry.Pause(n))
		}

		select {
		case <-again:
		case <-flipped:
			n = 0
		case <-d.stored.Gone():
			return store.ErrUnknown
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// pushToAny delivers the commits to all connected neighbours at once, and returns nil when the first has them on disk.
func (d *Doc) pushToAny(ctx context.Context, circle *mesh.Circle, heads []commit.ID) error {
	ctx, cancel := context.WithCancel(meshsync.NoDial(ctx))
	defer cancel()
	neighbours := d.mesh.Mesh().Audience(circle)
	results := make(chan error)
	for _, p := range neighbours {
		go func() { results <- d.deliverTo(ctx, p, heads) }()
	}
	failure := stream.ErrUnreachable
	for range neighbours {
		if err := <-results; err == nil {
			failure = nil
			cancel()
		} else if failure != nil && ctx.Err() == nil {
			failure = fmt.Errorf("%w: %w", stream.ErrUnreachable, err)
		}
	}
	return failure
}

// deliverTo pushes commits to a member. A writer then pulls: the member also confirms
// a commit that is void by a demotion of which this device has not heard.
func (d *Doc) deliverTo(ctx context.Context, to peer.ID, heads []commit.ID) error {
	for part := range slices.Chunk(heads, wire.LandmarksMax) {
		if err := d.push(ctx, to, part); err != nil {
			return err
		}
	}
	role, err := d.stored.Role(ctx, d.set.Author)
	if err != nil || role < commit.Write {
		return err
	}
	if err := d.pull(ctx, to); err != nil { // the member has the commits all the same
		d.set.Log.Debug("pull after a delivery", "doc", d.stored.ID(), "peer", to, "err", err)
	}
	return nil
}

// push asks a member to fetch these commits from this node. A nil error means that the member has them on disk.
func (d *Doc) push(ctx context.Context, to peer.ID, heads []commit.ID) error {
	request := wire.Request{Kind: wire.Push, Have: heads[:min(len(heads), wire.LandmarksMax)]}
	once := func() error {
		st, err := d.carrier.RequestOK(ctx, nil, to, request)
		if err == nil {
			st.Release()
		}
		return err
	}
	err := retry.Do(ctx, stream.Timeout, station.IsBusy, func() error { return redial.Across(ctx, d.station.Host, to, once) })
	if err != nil {
		return fmt.Errorf("push %s to %s: %w", d.stored.ID(), to, err)
	}
	return nil
}

// AnswerPush fetches the commits that a member names. If that takes long it goes on in the background, and the answer is
// Busy: the client would take silence for a dead stream.
func (d *Doc) AnswerPush(ctx context.Context, st *stream.Stream, from peer.ID, heads []commit.ID) error {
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
func (d *Doc) stores(ctx context.Context, ids []commit.ID) (all bool) {
	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return false
	}
	defer turn.End()
	err = turn.Use(ctx, func(s *stored.State) error { all = s.Stores(ids); return nil })
	return err == nil && all
}
