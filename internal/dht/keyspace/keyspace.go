// Package keyspace implements Kademlia's 256-bit keys and XOR distance. It finds the
// known peers closest to a key, and how much of the key space a finished lookup has covered. It has no routing table
// and does no I/O.
//
// Invariant: the first Region.Exact results of Region.Nearest are the closest of all peers in
// the network, known or not.
//
// Source: Maymounkov and Mazières, "Kademlia: A Peer-to-peer Information System Based on the
// XOR Metric", 2002; libp2p's kad-dht specification for the hash.
package keyspace

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// Size is the length of a Key in bytes.
const Size = sha256.Size

// Key is a point in the key space: the sha2-256 of a peer ID or a multihash.
type Key [Size]byte

// Of returns the key of a peer ID or a multihash, given as bytes.
func Of(id []byte) Key { return sha256.Sum256(id) }

// CommonPrefixLen is how many leading bits a and b share, 256 when equal.
func CommonPrefixLen(a, b Key) int {
	for i := range a {
		if x := a[i] ^ b[i]; x != 0 {
			return i*8 + bits.LeadingZeros8(x)
		}
	}
	return Size * 8
}

// CompareDistance says whether a (negative) or b (positive) is nearer to target.
func CompareDistance(target, a, b Key) int {
	for i := range target {
		if x, y := a[i]^target[i], b[i]^target[i]; x != y {
			return int(x) - int(y)
		}
	}
	return 0
}

// Distance is the XOR distance of two keys as a share of the key space.
func Distance(a, b Key) float64 {
	return float64(binary.BigEndian.Uint64(a[:8])^binary.BigEndian.Uint64(b[:8])) / math.MaxUint64
}

// Compare orders keys as numbers, so that neighbours share long prefixes.
func Compare(a, b Key) int { return bytes.Compare(a[:], b[:]) }

// Region is the result of one finished lookup: the peers nearest to its target. No other peer is as near as the
// farthest of them.
type Region struct {
	target Key
	peers  []Key
	whole  bool // the network has no other peers
	last   Key  // the farthest peer
}

// NewRegion describes a lookup for target that asked for count peers and found
// the given ones. Fewer peers than asked for means that there are no others.
func NewRegion(target Key, peers []Key, count int) Region {
	r := Region{target: target, peers: peers, whole: len(peers) < count, last: target}
	for _, p := range peers {
		if CompareDistance(target, p, r.last) > 0 {
			r.last = p
		}
	}
	return r
}

// Exact is how many of the first results of Nearest(key) are certain.
//
// Distances from key and from the target agree in the leading bits that the two
// share. A peer that is nearer than the farthest by these bits alone is
// therefore nearer to key than any peer that the lookup has not found.
func (r Region) Exact(key Key) int {
	if r.whole || key == r.target {
		return len(r.peers)
	}
	shared, certain := CommonPrefixLen(r.target, key), 0
	for _, p := range r.peers {
		if CommonPrefixLen(p, r.last) < shared {
			certain++
		}
	}
	return certain
}

// Nearest lists the indices of the region's peers, the nearest to key first.
func (r Region) Nearest(key Key) []int {
	order := make([]int, len(r.peers))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int {
		return CompareDistance(key, r.peers[i], r.peers[j])
	})
	return order
}
