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
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// Delivered waits until another member or a keeper of a private document has the commits on disk, by default the current
// heads. It retries until ctx ends, also while the replica is offline, and returns nil at once if the document has no
// other member. The zero ID, which Update returns for no edits, is ignored.
//
// It fails at once with [crdt.ErrMissing] for a commit that is not here, [crdt.ErrRole] after a removal, [crdt.ErrVersion]
// for a document that is not private, and [ErrOffline] without a host. [Doc.Sync] tries once and also pulls;
// [Doc.DeliveredToKeeper] waits for a keeper and the attachments.
func (d *Doc) Delivered(ctx context.Context, heads ...commit.ID) error {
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
		awaitsKeeper := len(r.keeping.notices.Inquiries(d.id)) > 0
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
				r.keeping.hurry()
			}
			again = time.After(busyPause(n))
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
