package dht

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// recipients are the peers that a lookup has found for provider records.
type recipients struct {
	region  keyspace.Region
	peers   []peer.ID // those of region, then others that a cross-check has chosen
	crowded *region   // if not nil, the peers are this whole region, and each gets every record
	failed  []bool    // by peer: it has left a record unconfirmed, and gets no more
}

func (d *DHT) findRecipients(ctx context.Context, c *core, it item) (recipients, error) {
	ctx, cancel := d.pacer.within(askOnce(ctx), provideTimeout)
	defer cancel()
	peers, others, err := d.nearest(ctx, c, it.hash)
	if err != nil {
		return recipients{}, err
	}
	d.pacer.rememberAddrs(ctx, slices.Concat(peers, others))
	peers, crowded := d.widen(ctx, c, it.hash, peers)
	if crowded != nil && ctx.Err() != nil {
		return recipients{}, ctx.Err()
	}
	if len(peers) == 0 {
		return recipients{}, ErrNoPeers
	}
	keys := make([]keyspace.Key, len(peers))
	for i, p := range peers {
		keys[i] = keyspace.Of([]byte(p))
	}
	for _, p := range others {
		if !slices.Contains(peers, p) {
			peers = append(peers, p)
		}
	}
	return recipients{keyspace.NewRegion(it.key, keys, replicas), peers, crowded, make([]bool, len(peers))}, nil
}

// nearest returns the peers nearest to a hash, and others that a cross-check has chosen. Dead or invented
// peers can hold up kad-dht's lookup for minutes, so it is cut short if a cross-check or a survey takes over.
func (d *DHT) nearest(ctx context.Context, c *core, hash multihash.Multihash) (near, others []peer.ID, err error) {
	key := keyspace.Of(hash)
	lookup, cancel := context.WithCancel(ctx)
	defer cancel()
	lookup, heard := watchLookup(lookup, key)
	slow := time.AfterFunc(slowLookupTime, func() {
		if d.crossChecks() {
			cancel()
			return
		}
		if d.pacer.paces(ctx) { // every paced lookup is slow
			return
		}
		if _, crowded := d.crowdedRegion(lookup, c, key, heard.list()); crowded {
			cancel()
		}
	})
	near, err = c.GetClosestPeers(lookup, string(hash))
	slow.Stop()
	if err != nil && lookup.Err() == nil {
		return nil, nil, err
	}
	others = d.crossCheck(ctx, c, findNode(hash), nil)
	if len(others) >= replicas { // these have all answered, unlike kad-dht's results
		near, others = others[:replicas:replicas], others[replicas:]
	}
	return near, others, ctx.Err()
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
	self := peer.AddrInfo{ID: d.host.ID(), Addrs: c.FilteredAddrs()}
	if len(self.Addrs) == 0 {
		return nil, errNoAddrs
	}
	provider := pb.RawPeerInfosToPBPeers([]peer.AddrInfo{self})
	records := make([]*pb.Message, len(items))
	queues := make([][]*pb.Message, len(to.peers))
	for i, it := range items {
		records[i] = pb.NewMessage(pb.Message_ADD_PROVIDER, it.hash, 0)
		records[i].ProviderPeers = provider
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
		if !to.failed[p] {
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

// lookupProgress holds the nearest peers that a running lookup has heard of so far.
type lookupProgress struct {
	key keyspace.Key

	mu    sync.Mutex // guards peers
	peers []peer.ID
}

// watchLookup returns a context for a kad-dht lookup, and that lookup's progress. The caller must cancel ctx.
func watchLookup(ctx context.Context, key keyspace.Key) (context.Context, *lookupProgress) {
	ctx, events := routing.RegisterForQueryEvents(ctx)
	h := &lookupProgress{key: key}
	go func() {
		for e := range events {
			for _, p := range e.Responses {
				h.add(p.ID)
			}
		}
	}()
	return ctx, h
}

func (h *lookupProgress) add(p peer.ID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	key := keyspace.Of([]byte(p))
	i, known := slices.BinarySearchFunc(h.peers, key, func(o peer.ID, k keyspace.Key) int {
		return keyspace.CompareDistance(h.key, keyspace.Of([]byte(o)), k)
	})
	if !known && i < replicas {
		h.peers = slices.Insert(h.peers, i, p)
		h.peers = h.peers[:min(len(h.peers), replicas)]
	}
}

func (h *lookupProgress) list() []peer.ID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.peers)
}
