package dht

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// Anchors are peers that an attacker cannot become by choosing IDs: the bootstrap peers, which every
// joiner has contacted, and the servers known longest. They are asked whatever their distance from a key.
// Their answers only add candidates, so one honest anchor is enough.

const (
	// anchorsMax is how many bootstrap peers one lookup asks.
	anchorsMax = 3
	// introductionsMax is how many hidden servers of a bucket one refresh contacts.
	introductionsMax = replicas / 2
)

// anchors returns up to count random bootstrap peers and one long-known server. Further long-known
// servers stand in for unreachable bootstrap peers.
func (d *DHT) anchors(count int) (anchors []peer.AddrInfo) {
	if d.network.ipfs() {
		return nil
	}
	for _, p := range shuffled(d.bootstrap) {
		if len(anchors) < count && d.knowsAlive(p.ID) {
			anchors = append(anchors, p)
		}
	}
	for _, s := range shuffled(d.book.Oldest(replicas)) {
		if len(anchors) <= count && !containsPeer(d.bootstrap, s.ID) {
			anchors = append(anchors, infoOf(s))
		}
	}
	return anchors
}

// retryAnchors contacts bootstrap peers that were unreachable, so that they know this node again.
func (d *DHT) retryAnchors(ctx context.Context, c *core) {
	if d.network.ipfs() {
		return
	}
	lost := slices.DeleteFunc(shuffled(d.bootstrap), func(p peer.AddrInfo) bool { return d.knowsAlive(p.ID) || d.o.Refuse(p.ID) })
	d.askAll(ctx, c, lost[:min(len(lost), anchorsMax)], d.host.ID())
}

// meetHidden contacts the servers that anchors name for a key and that the key's neighbours omit. Without an attack
// there are hardly any. Under attack, honest peers come to know each other in every bucket, even one that is full
// of Sybils, so lookups keep working after the bootstrap peers have gone.
func (d *DHT) meetHidden(ctx context.Context, c *core, key peer.ID) {
	anchors, target := 1, keyspace.Of([]byte(key))
	if d.suspicion.active() {
		anchors = anchorsMax
	}
	nearer := func(a, b peer.AddrInfo) int {
		return keyspace.CompareDistance(target, keyspace.Of([]byte(a.ID)), keyspace.Of([]byte(b.ID)))
	}
	var named, neighbours, hidden []peer.AddrInfo
	for _, answer := range d.askAll(ctx, c, d.anchors(anchors), key) {
		if p := slices.MinFunc(answer, nearer); !containsPeer(neighbours, p.ID) {
			neighbours = append(neighbours, p)
		}
		named = append(named, answer...)
	}
	for _, answer := range d.askAll(ctx, c, neighbours, key) {
		last := slices.MaxFunc(answer, nearer)
		for _, p := range named {
			if !containsPeer(answer, p.ID) && !containsPeer(hidden, p.ID) && !d.knowsAlive(p.ID) && nearer(p, last) < 0 {
				hidden = append(hidden, p)
			}
		}
	}
	d.askAll(ctx, c, shuffled(hidden)[:min(len(hidden), introductionsMax)], key)
}

// askAll sends FIND_NODE for a key to all peers at once, and returns the answers that are not empty.
func (d *DHT) askAll(ctx context.Context, c *core, peers []peer.AddrInfo, key peer.ID) [][]peer.AddrInfo {
	ctx, cancel := d.pacer.within(ctx, refreshLookupTimeMax)
	defer cancel()
	answers := make([][]peer.AddrInfo, len(peers))
	var tasks sync.WaitGroup
	for i, p := range peers {
		if p.ID != d.host.ID() {
			tasks.Go(func() { answers[i], _ = d.askNearest(ctx, c, p, key) }) // a peer that fails adds no answer
		}
	}
	tasks.Wait()
	return slices.DeleteFunc(answers, func(named []peer.AddrInfo) bool { return len(named) == 0 })
}

// knowsAlive reports whether a server is in the address book, and its last dial has not failed.
func (d *DHT) knowsAlive(p peer.ID) bool {
	s, known := d.book.Get(p)
	return known && s.State != addrbook.Unreachable
}

func containsPeer(peers []peer.AddrInfo, id peer.ID) bool {
	return slices.ContainsFunc(peers, func(p peer.AddrInfo) bool { return p.ID == id })
}

func shuffled[T any](s []T) []T {
	s = slices.Clone(s)
	rand.Shuffle(len(s), func(i, j int) { s[i], s[j] = s[j], s[i] })
	return s
}
