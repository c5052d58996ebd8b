package membership

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// Before a writer wraps missing keys, it waits for a random time of up to supplyPause multiplied by the number of
	// writers. The first writer's commit then usually reaches the others before they act too.
	supplyPause    = 250 * time.Millisecond
	supplyPauseMax = 30 * time.Second
)

// Supplier wraps the keys that this device owes the readers of one document. It is safe for concurrent use.
type Supplier struct {
	stored    *stored.Doc
	station   *station.Station
	mesh      *meshsync.Doc
	supplying atomic.Bool // supplyKeys is scheduled
}

// NewSupplier returns the supplier of a document.
func NewSupplier(d *membersync.Doc) *Supplier {
	return &Supplier{stored: d.Stored(), station: d.Station(), mesh: d.Mesh()}
}

// SupplySoon schedules supplyKeys if a reader lacks a key that this node has. mu is held.
func (d *Supplier) SupplySoon(s *stored.State) {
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
	started := d.station.Background(func(ctx context.Context) {
		due := backoff.Sleep(ctx, pause)
		d.supplying.Store(false)
		if !due {
			return
		}
		if err := d.supplyKeys(ctx); err != nil && ctx.Err() == nil && !d.stored.Forgotten() {
			d.stored.Set().Log.Info("send keys of document", "doc", d.stored.ID(), "err", err)
		}
	})
	if !started {
		d.supplying.Store(false)
	}
}

// supplyKeys wraps keys for the readers that lack them, as a concurrent invitation or removal may leave them.
func (d *Supplier) supplyKeys(ctx context.Context) error {
	if owes, err := stored.Query(ctx, d.stored, func(s *stored.State) bool { return s.Core.Owes() }); err != nil || !owes {
		return err
	}
	return d.stored.Write(ctx, func(c *stored.Change) error { return cmp.Or(c.MergeHeads(), c.Supply()) })
}
