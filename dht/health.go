package dht

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
)

// crowdedMax is how many CIDs in crowded regions are remembered: more than a person reads.
const crowdedMax = 256

// Health describes a node's view of its network, for diagnostics.
type Health struct {
	TableSize int `json:"table_size"` // peers in the routing table
	TableKept int `json:"table_kept"` // those known before the last start
	// NetworkSize is the estimated number of peers, or 0 if unknown.
	NetworkSize int `json:"network_size"`
	// Crowded lists the provided CIDs that had far more peers nearby than expected when last
	// published, a sign of a Sybil attack. Their records went to more peers. The journal keeps no
	// codec, so all are raw CIDs.
	Crowded []cid.Cid `json:"crowded,omitempty"`
}

// Health returns the node's current view. It may be called at any time.
func (d *DHT) Health() Health {
	d = d.primary()
	c, _ := d.gate.peek()
	if c == nil {
		return Health{}
	}
	table := c.RoutingTable().ListPeers()
	return Health{
		TableSize: len(table), TableKept: d.contacts.countOld(table),
		NetworkSize: d.census.size(), Crowded: d.crowded.list(2 * d.o.reprovideInterval),
	}
}

// crowdedHashes are the provided hashes whose regions were crowded when they were last published.
type crowdedHashes struct {
	mu sync.Mutex // guards at
	at map[string]time.Time
}

// note records whether a hash's region was crowded. Unprovide passes false.
func (s *crowdedHashes) note(h multihash.Multihash, crowded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !crowded {
		delete(s.at, string(h))
		return
	}
	if s.at == nil {
		s.at = make(map[string]time.Time)
	}
	if _, known := s.at[string(h)]; known || len(s.at) < crowdedMax {
		s.at[string(h)] = time.Now()
	}
}

// list drops the hashes noted more than age ago: no renewal has found a crowd there since.
func (s *crowdedHashes) list(age time.Duration) []cid.Cid {
	s.mu.Lock()
	defer s.mu.Unlock()
	var cids []cid.Cid
	for h, at := range s.at {
		if time.Since(at) > age {
			delete(s.at, h)
			continue
		}
		cids = append(cids, cid.NewCidV1(cid.Raw, multihash.Multihash(h)))
	}
	slices.SortFunc(cids, func(a, b cid.Cid) int { return strings.Compare(a.KeyString(), b.KeyString()) })
	return cids
}
