package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
)

// WaitDelivered waits until another member or a keeper of a private document has the commits on disk, by default the current
// heads. It retries until ctx ends, also while the replica is offline, and returns nil at once if the document has no
// other member. The zero ID, which Update returns for no edits, is ignored. If ctx ends while a keeper refuses, the error
// names that keeper, and also matches [ErrQuota], [ErrNotServed] or [ErrKeeperFailed].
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
		if err := p.members.CheckVoided(ctx, heads); err != nil {
			return err
		}
		if err := p.members.Deliver(ctx, d.replica.keeperClient, heads); err != nil {
			return p.withObstacle(err)
		}
		return p.members.CheckVoided(ctx, heads) // the delivery may have brought a demotion
	})
	if err != nil {
		return fmt.Errorf("deliver commits of %s: %w", d.id, err)
	}
	return nil
}

// withObstacle puts a keeper's refusal before the error of a delivery that has run out of time.
func (d *privateDoc) withObstacle(err error) error {
	hasEnded := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	circle := d.mesh.Circle()
	if !hasEnded || circle == nil {
		return err
	}
	if refusal := d.replica.keeperClient.Obstacle(d.id, circle.Keepers); refusal != nil {
		return fmt.Errorf("%w; besides, %w", refusal, err)
	}
	return err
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
	p, ok := d.asPrivate()
	if ok {
		return p.members.Sync(ctx)
	}
	refuse := func(ctx context.Context) error { return cmp.Or(ctx.Err(), crdt.ErrVersion) }
	return fmt.Errorf("sync %s: %w", d.id, d.stored.WhileOpen(ctx, refuse))
}

// syncIfPrivate is SyncBriefly for a document of either version.
func (d *Doc) syncIfPrivate(ctx context.Context) bool {
	p, ok := d.asPrivate()
	return ok && p.members.SyncBriefly(ctx)
}
