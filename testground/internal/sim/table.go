package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

const bucketSize = 20 // peers at each distance, as in Kademlia

// snapshot is a routing table as package dht saves it.
type snapshot struct {
	Version   int
	Refreshed int64
	Peers     []known
}

type known struct {
	ID    string
	Addrs []string
	Seen  int64
}

// tableKey returns the snapshot's key in the datastore.
func tableKey() ds.Key { return ds.NewKey("/table").ChildString(networkName) }

// Table returns the IDs of the peers in the node's last saved routing table. A changed table is saved within half a
// minute.
func (p *Peer) Table(ctx context.Context) ([]string, error) {
	b, err := p.state.Get(ctx, tableKey())
	if err != nil {
		return nil, fmt.Errorf("read routing table of %s: %w", p, err)
	}
	var s snapshot
	if err := json.Unmarshal(b, &s); err != nil {
		return nil, fmt.Errorf("read routing table of %s: %w", p, err)
	}
	last := int64(0)
	for _, o := range s.Peers {
		last = max(last, o.Seen)
	}
	var ids []string
	for _, o := range s.Peers {
		if o.Seen == last { // older entries have left the table
			ids = append(ids, o.ID)
		}
	}
	return ids, nil
}

// remember gives a peer that starts for the first time the routing table that it
// would have kept from a run before: the snapshot that package dht reads.
func (p *Peer) remember(ctx context.Context) error {
	key := tableKey()
	if has, err := p.state.Has(ctx, key); len(p.o.Table) == 0 || has || err != nil {
		return err
	}
	now := time.Now().Unix()
	s := snapshot{Version: 1, Refreshed: now}
	for _, o := range p.o.Table {
		s.Peers = append(s.Peers, known{o.id.String(), []string{o.listen()}, now})
	}
	b, err := json.Marshal(s)
	if err != nil {
		return fmt.Errorf("encode routing table: %w", err)
	}
	return p.state.Put(ctx, key, b)
}

// Warm gives peers the routing tables that they would have if they had run for
// long: up to 20 others at each distance. Call it before they start.
func (n *Network) Warm(peers []*Peer) {
	keys := make([]keyspace.Key, len(peers))
	for i, p := range peers {
		keys[i] = keyspace.Of([]byte(p.id))
	}
	for i, p := range peers {
		var buckets [257][]*Peer
		for _, j := range n.rng.Perm(len(peers)) {
			if j == i {
				continue
			}
			if b := &buckets[keyspace.CommonPrefixLen(keys[i], keys[j])]; len(*b) < bucketSize {
				*b = append(*b, peers[j])
			}
		}
		p.o.Table = slices.Concat(buckets[:]...)
		// Nearest first, because a snapshot's size is limited and those matter most.
		slices.SortStableFunc(p.o.Table, func(a, b *Peer) int {
			return -cmp.Compare(keyspace.CommonPrefixLen(keys[i], keyspace.Of([]byte(a.id))), keyspace.CommonPrefixLen(keys[i], keyspace.Of([]byte(b.id))))
		})
	}
}
