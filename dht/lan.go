package dht

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/namespace"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// The IPFS network has two DHTs. The public one admits only peers with public addresses. Peers with
// private addresses, such as a company's Kubo nodes, meet in the LAN DHT. A node of that network
// takes part in both: DHT.lan is a second DHT that the first one runs, searches and provides in.

// newLAN prepares the LAN DHT. It has no bootstrap peers: those that the public DHT dials enter its
// table if they are on a private network.
func newLAN(h host.Host, o Options) *DHT {
	o.Store = unsynced{namespace.Wrap(o.Store, ds.NewKey("/lan"))}
	o.Bootstrap, o.BehindRouter = nil, func() bool { return false }
	o.Logger = o.Logger.With("dht", "lan")
	return newDHT(h, networkLAN, o)
}

// unsynced is the LAN DHT's store. Its journal is a copy, which copyJournalToLAN repairs after a crash, so Provide
// does not wait for the disk twice.
type unsynced struct{ ds.Batching }

func (unsynced) Sync(context.Context, ds.Key) error { return nil }

// all returns d and its LAN DHT, if it has one.
func (d *DHT) all() []*DHT {
	if d.lan == nil {
		return []*DHT{d}
	}
	return []*DHT{d, d.lan}
}

func (d *DHT) tableSize() int {
	if c, _ := d.gate.peek(); c != nil {
		return c.RoutingTable().Size()
	}
	return 0
}

// joining reports whether d runs and still expects a first peer.
func (d *DHT) joining() bool {
	c, _ := d.gate.peek()
	return c != nil && time.Now().UnixNano() < d.joinEnd.Load()
}

// primary returns the DHT that describes the node's state: the LAN DHT if only that has peers.
func (d *DHT) primary() *DHT {
	if d.lan != nil && d.tableSize() == 0 && d.lan.tableSize() > 0 {
		return d.lan
	}
	return d
}

// searched returns the DHTs that a lookup should ask, the public one first. A node that is joining
// does not know yet which of them its peers belong to, and waits for the first.
func (d *DHT) searched(ctx context.Context) []*DHT {
	// If ctx ends during a wait, the lookup reports it.
	notify.Wait(ctx, d.started.Done())
	if d.lan == nil {
		return d.all()
	}
	_ = poll(ctx, func() bool { return !d.joining() || d.tableSize()+d.lan.tableSize() > 0 })
	if d.lan.tableSize() > 0 && (d.tableSize() > 0 || d.joining()) {
		return d.all()
	}
	return []*DHT{d.primary()}
}

// copyJournalToLAN makes the LAN DHT's journal hold the same hashes as d's, which also changes while no DHT runs.
func (d *DHT) copyJournalToLAN(ctx context.Context) error {
	if d.lan == nil {
		return nil
	}
	defer notify.Send(d.lan.fresh.backlog)
	if err := d.lan.journal.copyFrom(ctx, d.journal); err != nil {
		return fmt.Errorf("copy provider journal for the LAN DHT: %w", err)
	}
	return nil
}

// copyFrom adds the hashes that only the other journal has, and removes those that it lacks.
func (j *journal) copyFrom(ctx context.Context, other *journal) error {
	if err := j.load(ctx); err != nil {
		return err
	}

	listed := func(h multihash.Multihash) (bool, error) {
		missing, err := other.missing(ctx, []multihash.Multihash{h})
		return err == nil && len(missing) == 0, err
	}

	var page []multihash.Multihash
	for _, entries := range []entries{other.pending(ctx), other.provided(ctx, journalDone)} {
		for e, err := range entries {
			if errors.As(err, new(*entryError)) {
				continue // the backlog reports it
			}
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			page = append(page, e.hash)
			if len(page) == journalBatchMax {
				if err := j.addMissing(ctx, page, listed); err != nil {
					return err
				}
				page = page[:0]
			}
		}
	}
	return errors.Join(j.addMissing(ctx, page, listed), j.prune(ctx, listed))
}
