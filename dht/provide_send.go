package dht

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// recipients are the peers that a lookup has found for provider records, with the streams to them.
type recipients struct {
	region    keyspace.Region
	peers     []peer.ID // those of region, then others that a cross-check has chosen
	crowded   *region   // if not nil, the peers are this whole region, and each gets every record
	sender    *orderedSender
	messenger *pb.ProtocolMessenger
}

func (d *DHT) findRecipients(ctx context.Context, c *core, it item) (recipients, error) {
	ctx, cancel := context.WithTimeout(askOnce(ctx), provideTimeout)
	defer cancel()
	peers, others, err := d.nearest(ctx, c, it.hash)
	if err != nil {
		return recipients{}, err
	}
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
	sender := newOrderedSender(d.host, d.network.protocol())
	m, err := pb.NewProtocolMessenger(sender)
	if err != nil {
		return recipients{}, err
	}
	return recipients{keyspace.NewRegion(it.key, keys, replicas), peers, crowded, sender, m}, nil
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
		} else if _, crowded := d.crowdedRegion(lookup, c, key, heard.list()); crowded {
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

// close closes the streams.
func (n *recipients) close() {
	if n.sender != nil {
		n.sender.close()
	}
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

// send sends one record to the peers nearest to its key, and returns how many writes succeeded.
func (n *recipients) send(ctx context.Context, it item, self peer.AddrInfo) (reach int, err error) {
	nearest := n.nearest(it.key)
	reach = n.each(ctx, nearest, func(ctx context.Context, p peer.ID) error {
		return n.messenger.PutProviderAddrs(ctx, p, it.hash, self)
	})
	if tooFew(reach, len(nearest)) {
		return reach, fmt.Errorf("%w: %d of %d", errTooFewAccepted, reach, len(nearest))
	}
	return reach, nil
}

// confirm waits until the peers have processed the records sent so far, and returns how many have.
//
// ADD_PROVIDER has no answer, and writes to a dead or partitioned peer succeed until the connection times out. But
// a peer reads a stream's messages in order, so the answer to a later request confirms them. The wait is also
// backpressure: without it thousands of records would queue in the stream, ahead of fresh CIDs.
func (n *recipients) confirm(ctx context.Context, last multihash.Multihash) (took int) {
	return n.each(ctx, n.nearest(keyspace.Of(last)), func(ctx context.Context, p peer.ID) error {
		_, _, err := n.messenger.GetProviders(ctx, p, last) // any answer proves that it has read the records
		return err
	})
}

// each calls f concurrently for the peers with the given indices, and returns how many calls succeeded.
func (n *recipients) each(ctx context.Context, which []int, f func(context.Context, peer.ID) error) int {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	var succeeded atomic.Int64
	var tasks sync.WaitGroup
	for _, i := range which {
		tasks.Go(func() {
			if f(ctx, n.peers[i]) == nil {
				succeeded.Add(1)
			}
		})
	}
	tasks.Wait()
	return int(succeeded.Load())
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
