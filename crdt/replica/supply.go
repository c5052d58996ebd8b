package replica

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// Before a writer wraps missing keys, it waits for a random time of up to supplyPause multiplied by the number of
	// writers. The first writer's commit then usually reaches the others before they act too.
	supplyPause    = 250 * time.Millisecond
	supplyPauseMax = 30 * time.Second
)

// supplySoon schedules supplyKeys if a reader lacks a key that this node has. mu is held.
func (d *privateDoc) supplySoon(s *stored.State) {
	if !s.Core.Owes() {
		d.mesh.SetOwing(false)
		return
	}
	d.mesh.SetOwing(true)
	if !d.supplying.CompareAndSwap(false, true) {
		return
	}
	writers := 0
	for _, m := range s.Core.Devices() {
		if m.Role >= commit.Write {
			writers++
		}
	}
	pause := rand.N(min(time.Duration(writers)*supplyPause, supplyPauseMax))
	started := d.replica.station.Background(func(ctx context.Context) {
		due := backoff.Sleep(ctx, pause)
		d.supplying.Store(false)
		if !due {
			return
		}
		if err := d.supplyKeys(ctx); err != nil && ctx.Err() == nil && !d.stored.Forgotten() {
			d.replica.log.Info("send keys of document", "doc", d.id, "err", err)
		}
	})
	if !started {
		d.supplying.Store(false)
	}
}

// supplyKeys wraps keys for the readers that lack them, as a concurrent invitation or removal may leave them.
func (d *privateDoc) supplyKeys(ctx context.Context) error {
	if owes, err := stored.Query(ctx, &d.stored, func(s *stored.State) bool { return s.Core.Owes() }); err != nil || !owes {
		return err
	}
	return d.stored.Write(ctx, func(c *stored.Change) error { return cmp.Or(c.MergeHeads(), c.Supply()) })
}
