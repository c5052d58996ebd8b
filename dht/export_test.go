package dht

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-datastore"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p-kad-dht/records"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// SnapshotPeersMax is how many peers a snapshot holds.
const SnapshotPeersMax = snapshotPeersMax

// Prefix is the protocol prefix of a network.
func Prefix(name string) (protocol.ID, error) {
	n, err := parseNetwork(name)
	return n.prefix(), err
}

// DecodeSnapshot returns how many peers a snapshot holds.
func DecodeSnapshot(b []byte) (int, error) {
	s, err := decodeSnapshot(b)
	return len(s.Peers), err
}

// DecodeEntry decodes a finished entry of the journal and encodes it again.
func DecodeEntry(b []byte) ([]byte, error) {
	e, err := decodeDone("key", b)
	if err != nil {
		return nil, err
	}
	return encodeDone(e), nil
}

// Journal is the journal on a store.
type Journal struct{ *journal }

// NewJournal opens the journal on a store.
func NewJournal(s datastore.Batching) Journal { return Journal{newJournal(s)} }

// Subtree returns the published hashes whose keys' leading bits equal index.
func (j Journal) Subtree(ctx context.Context, bits, index int) (found []multihash.Multihash, _ error) {
	for e, err := range j.providedIn(ctx, subtree{bits, index}) {
		if err != nil {
			return nil, err
		}
		found = append(found, e.hash)
	}
	return found, nil
}

// Add journals hashes as work to do.
func (j Journal) Add(ctx context.Context, h ...multihash.Multihash) error { return j.add(ctx, h) }

// Remove forgets hashes.
func (j Journal) Remove(ctx context.Context, h ...multihash.Multihash) error {
	return j.remove(ctx, h)
}

// Finish notes hashes as provided.
func (j Journal) Finish(ctx context.Context, h ...multihash.Multihash) error {
	entries := make([]entry, len(h))
	for i := range h {
		entries[i] = entry{hash: h[i], at: time.Unix(1, 0), reach: 2}
	}
	return j.finish(ctx, entries)
}

// Sizes counts what is provided and what waits.
func (j Journal) Sizes() (done, todo int) { return j.sizes() }

// Load counts what the store holds.
func (j Journal) Load(ctx context.Context) error { return j.load(ctx) }

// Backoff is the wait before an attempt.
func Backoff(attempt int, least, most time.Duration) time.Duration {
	return retryDelay(attempt, least, most)
}

// OutageOver tells after which of these numbers of connected peers an outage is over, -1 if
// it is not.
func OutageOver(peers ...int) int {
	o := outage{lowest: peers[0]}
	for i, n := range peers {
		if o.over(n) {
			return i
		}
	}
	return -1
}

// HasRecord tells whether this node keeps a provider record for a hash.
func (d *DHT) HasRecord(ctx context.Context, h multihash.Multihash) bool {
	c, _ := d.gate.peek()
	if c == nil {
		return false
	}
	providers, err := c.ProviderStore().GetProviders(ctx, h)
	return err == nil && len(providers) > 0
}

// HasRecordOf reports whether this node keeps a provider's record for a hash.
func (d *DHT) HasRecordOf(ctx context.Context, h multihash.Multihash, provider peer.ID) bool {
	c, _ := d.gate.peek()
	providers, err := c.ProviderStore().GetProviders(ctx, h)
	return err == nil && slices.Contains(peer.AddrInfosToIDs(providers), provider)
}

// Attacked reports whether the node sees signs of Sybils all over the key space.
func (d *DHT) Attacked() bool { return d.suspicion.active() }

// Crawl returns the peers that a crawl of a key's region finds besides the crowd.
func (d *DHT) Crawl(ctx context.Context, key keyspace.Key, size int, crowd []peer.ID) (found []peer.ID) {
	c, _ := d.gate.peek()
	var mu sync.Mutex
	d.crawl(ctx, c, region{key, size}, crowd, func(p peer.ID) {
		mu.Lock()
		defer mu.Unlock()
		found = append(found, p)
	})
	return found
}

// ProvideThin does at once what the backlog does now and then.
func (d *DHT) ProvideThin(ctx context.Context) {
	c, _ := d.gate.peek()
	d.requeueUnderReplicated(ctx, c, 0)
}

// Knows tells whether a peer is in the routing table.
func (d *DHT) Knows(p peer.ID) bool {
	c, _ := d.gate.peek()
	return c != nil && c.RoutingTable().Find(p) == p
}

// NewShelf is where a peer keeps what others provide, and how often it looks for what has expired.
func NewShelf(store datastore.Batching, self peer.ID) (datastore.Batching, records.Option) {
	s := newProviderStore(store, self)
	return s, s.expiryInterval()
}

// ShelfMax is how many records of others are taken in a day.
const ShelfMax = recordsPerDayMax

// SetCensus replaces what the last lookups have shown of the size of the network.
func (d *DHT) SetCensus(sizes ...int) { d.census.set(sizes) }

// Remember adds a peer to those that were once in the table.
func (d *DHT) Remember(p peer.AddrInfo) {
	d.contacts.update(func() []knownPeer { return []knownPeer{{p, time.Now()}} })
}

// SizeByHearsay is the size of the network as peers far from a key tell it.
func (d *DHT) SizeByHearsay(ctx context.Context, key keyspace.Key) int {
	c, _ := d.gate.peek()
	return d.sizeByNeighbours(ctx, c, key)
}

// NamedIn returns the peers of an answer as a walk takes them.
func (d *DHT) NamedIn(answer *pb.Message) []peer.AddrInfo {
	c, _ := d.gate.peek()
	return d.namedIn(c, answer)
}

// The errors of damaged stored data.
type (
	EntryError    = entryError
	SnapshotError = snapshotError
)

// WithReprovideInterval sets how often provider records are renewed.
func (o Options) WithReprovideInterval(d time.Duration) Options {
	o.reprovideInterval = d
	return o
}

// WithSnapshotInterval sets how often a changed routing table is saved.
func (o Options) WithSnapshotInterval(d time.Duration) Options {
	o.snapshotInterval = d
	return o
}
