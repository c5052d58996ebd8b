package replica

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
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// WaitDelivered waits until another member or a keeper of a private document has the commits on disk, by default the current
// heads. It retries until ctx ends, also while the replica is offline, and returns nil at once if the document has no
// other member. The zero ID, which Update returns for no edits, is ignored.
//
// It fails at once with [crdt.ErrMissing] for a commit that is not here, [crdt.ErrRole] after a removal, [crdt.ErrVersion]
// for a document that is not private, and [ErrOffline] without a host. [Doc.Sync] tries once and also pulls;
// [Doc.WaitKept] waits for a keeper and the attachments.
func (d *Doc) WaitDelivered(ctx context.Context, heads ...commit.ID) error {
	heads = slices.DeleteFunc(slices.Clone(heads), func(id commit.ID) bool { return id == commit.ID{} })
	err := d.whileOpen(ctx, func(ctx context.Context) (err error) {
		if !d.private {
			return fmt.Errorf("only a private document confirms delivery: %w", crdt.ErrVersion)
		}
		if heads, err = d.headsToKeep(ctx, heads); err != nil {
			return err
		}
		return d.deliver(ctx, heads)
	})
	if err != nil {
		return fmt.Errorf("deliver commits of %s: %w", d.id, err)
	}
	return nil
}

func (d *Doc) deliver(ctx context.Context, heads []commit.ID) error {
	r := d.replica
	for n := 0; ; n++ {
		online, flipped := r.online.State()
		awaitsKeeper := r.keepers.Adding(d.id)
		circle, err := d.readCircle(ctx)
		switch err = errors.Join(err, d.checkRemoved(), ctx.Err()); {
		case err != nil || circle.Len() == 0 && !awaitsKeeper:
			return err
		case r.o.Host == nil:
			return ErrOffline
		}
		var again <-chan time.Time
		if err = ErrOffline; online {
			if err = d.pushToAny(ctx, circle, heads); err == nil {
				return nil
			}
			if r.dialSoon(circle); awaitsKeeper {
				r.keepers.HurryAll()
			}
			again = time.After(retry.Pause(n))
		}
		select {
		case <-again:
		case <-flipped:
			n = 0
		case <-d.gone:
			return ErrUnknown
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// pushToAny returns nil when the first connected neighbour has the commits on disk.
func (d *Doc) pushToAny(ctx context.Context, circle *mesh.Circle, heads []commit.ID) error {
	ctx, cancel := context.WithCancel(undialled(ctx))
	defer cancel()
	neighbours := d.replica.partners.audience(circle, false)
	results := make(chan error)
	for _, p := range neighbours {
		go func() { results <- d.pushAll(ctx, p.id, heads) }()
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

func (d *Doc) pushAll(ctx context.Context, to peer.ID, heads []commit.ID) error {
	for part := range slices.Chunk(heads, wire.LandmarksMax) {
		if err := d.push(ctx, to, part); err != nil {
			return err
		}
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
	err := d.whileOpen(ctx, func(ctx context.Context) error {
		keepers, err := d.replica.keepers.Others(ctx, handle{d})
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
		return d.replica.keepers.Wait(ctx, handle{d}, keepers, heads, index)
	})
	if err != nil {
		return fmt.Errorf("wait for a keeper: %w", err)
	}
	return nil
}

// headsToKeep checks the commits that the caller has named, or else returns the current heads.
func (d *Doc) headsToKeep(ctx context.Context, named []commit.ID) ([]commit.ID, error) {
	has, err := d.Has(ctx, named...)
	switch {
	case err != nil:
		return nil, err
	case !has:
		return nil, fmt.Errorf("a commit is not on this node: %w", crdt.ErrMissing)
	case len(named) == 0:
		return d.Heads(ctx)
	}
	return named, nil
}

// Synced is the former name of WaitKept.
//
// Deprecated: Use [Doc.WaitKept].
func (d *Doc) Synced(ctx context.Context, heads ...commit.ID) error {
	return d.WaitKept(ctx, heads...)
}

// DeliveredToKeeper is the former name of WaitKept.
//
// Deprecated: Use [Doc.WaitKept].
func (d *Doc) DeliveredToKeeper(ctx context.Context, heads ...commit.ID) error {
	return d.WaitKept(ctx, heads...)
}

// Delivered is the former name of WaitDelivered.
//
// Deprecated: Use [Doc.WaitDelivered].
func (d *Doc) Delivered(ctx context.Context, heads ...commit.ID) error {
	return d.WaitDelivered(ctx, heads...)
}
