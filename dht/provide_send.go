package dht

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// recipients are the peers that a lookup has found for provider records.
type recipients struct {
	region  keyspace.Region
	peers   []peer.ID // those of region, then others that the ranking by subnet has chosen
	crowded *region   // if not nil, the peers are this whole region, and each gets every record
	failed  []bool    // by peer: it has left a record unconfirmed, and gets no more
	served  []peer.ID // these have confirmed the only record during the walk
}

// findRecipients looks up the first item. If that is the only one, its record is delivered on the way.
func (d *DHT) findRecipients(ctx context.Context, c *core, items []item) (recipients, error) {
	ctx, cancel := d.pacer.within(ctx, provideTimeout)
	defer cancel()

	it := items[0]
	w := d.newSearch(c, findNode(it.name))
	var served []peer.ID
	// A node that has just started may get its first address during the walk.
	if records, err := d.providerRecords(c, items[:1]); err == nil && len(items) == 1 {
		served = d.walkAndDeliver(ctx, w, records[0])
	} else {
		w.run(ctx)
	}
	if ctx.Err() != nil {
		return recipients{}, ctx.Err()
	}

	// The nearest peers come first, and then those that the ranking by subnet has added. If Sybils crowd the key, the
	// whole region replaces the nearest.
	reached := w.reached()
	peers := slices.Clip(reached[:min(len(reached), replicas)])
	others := reached[len(peers):]
	d.pacer.rememberAddrs(ctx, reached)
	peers, crowded := d.widen(ctx, c, it.name, peers)
	if crowded != nil && ctx.Err() != nil {
		return recipients{}, ctx.Err()
	}
	if len(peers) == 0 {
		return recipients{}, ErrNoPeers
	}

	// The region is made before the others are appended: they get every record, whatever its key.
	keys := make([]keyspace.Key, len(peers))
	for i, p := range peers {
		keys[i] = keyspace.Of([]byte(p))
	}
	for _, p := range others {
		if !slices.Contains(peers, p) {
			peers = append(peers, p)
		}
	}
	return recipients{keyspace.NewRegion(it.key, keys, replicas), peers, crowded, make([]bool, len(peers)), served}, nil
}

// walkAndDeliver runs a walk, and delivers a record to each of its key's neighbours as soon as the walk meets it. So the
// record can be found long before the last dead peer has timed out. It returns the peers that have confirmed it.
func (d *DHT) walkAndDeliver(ctx context.Context, w *walk, record *pb.Message) (confirmed []peer.ID) {
	var tasks sync.WaitGroup
	var mu sync.Mutex // guards confirmed
	w.record = record
	w.onNeighbour = func(p peer.ID) {
		if w.byID[p].hasRecord {
			return
		}
		tasks.Go(func() {
			if d.deliver(ctx, p, []*pb.Message{record}) > 0 {
				mu.Lock()
				defer mu.Unlock()
				confirmed = append(confirmed, p)
			}
		})
	}
	w.run(ctx)
	tasks.Wait()

	for _, p := range w.near {
		if p.hasRecord {
			confirmed = append(confirmed, p.ID)
		}
	}
	return confirmed
}

// providerRecords returns this node's record for each item.
func (d *DHT) providerRecords(c *core, items []item) ([]*pb.Message, error) {
	self := peer.AddrInfo{ID: d.host.ID(), Addrs: c.FilteredAddrs()}
	if len(self.Addrs) == 0 {
		return nil, errNoAddrs
	}
	provider := pb.RawPeerInfosToPBPeers([]peer.AddrInfo{self})
	records := make([]*pb.Message, len(items))
	for i, it := range items {
		records[i] = pb.NewMessage(pb.Message_ADD_PROVIDER, it.name, 0)
		records[i].ProviderPeers = provider
	}
	return records, nil
}

// covers reports whether the recipients include the nearest peers of a key.
func (n *recipients) covers(k keyspace.Key) bool {
	if n.crowded != nil {
		return n.crowded.covers(k)
	}
	return len(n.peers) > 0 && n.region.Exact(k) >= min(reuseMin, len(n.peers))
}

// nearest returns the indices in n.peers of the peers that should store a key's record.
func (n *recipients) nearest(k keyspace.Key) []int {
	order := n.region.Nearest(k)
	others := len(order)
	if n.crowded == nil {
		order = order[:min(len(order), replicas)]
	}
	for i := others; i < len(n.peers); i++ {
		order = append(order, i)
	}
	return order
}

// send sends each item's record to the peers nearest to its key, and returns the records that enough of them have
// confirmed. No peer waits for another, since paced dials are so far apart that the first connection may be closed
// before the last is open.
func (d *DHT) send(ctx context.Context, c *core, to *recipients, items []item) (sent []entry, err error) {
	records, err := d.providerRecords(c, items)
	if err != nil {
		return nil, err
	}
	queues := make([][]*pb.Message, len(to.peers))
	for i, it := range items {
		for _, p := range to.nearest(it.key) {
			queues[p] = append(queues[p], records[i])
		}
	}
	began := time.Now()
	reach := d.deliverAll(ctx, to, queues)
	for i, record := range records {
		if tooFew(reach[record], len(to.peers)) {
			err = fmt.Errorf("%w: %d of %d", errTooFewAccepted, reach[record], len(to.peers))
			continue
		}
		sent = append(sent, entry{hash: items[i].hash, at: began, reach: reach[record]})
	}
	return sent, err
}

// deliverAll delivers each recipient's queue concurrently, and returns how many peers have confirmed each record.
func (d *DHT) deliverAll(ctx context.Context, to *recipients, queues [][]*pb.Message) map[*pb.Message]int {
	confirmed := make([]int, len(queues))
	var tasks sync.WaitGroup
	for p, queue := range queues {
		if slices.Contains(to.served, to.peers[p]) {
			confirmed[p] = len(queue)
		} else if !to.failed[p] {
			tasks.Go(func() { confirmed[p] = d.deliver(ctx, to.peers[p], queue) })
		}
	}
	tasks.Wait()
	reach := make(map[*pb.Message]int)
	for p, queue := range queues {
		if confirmed[p] < len(queue) {
			to.failed[p] = true
		}
		for _, record := range queue[:confirmed[p]] {
			reach[record]++
		}
	}
	return reach
}

// tooFew reports whether fewer than half of the intended peers accepted a record.
func tooFew(took, of int) bool { return took == 0 || 2*took < min(of, replicas) }
