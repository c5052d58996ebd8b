package dht

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
)

// Anchors are peers that an attacker cannot become by choosing IDs: the bootstrap peers, which every
// joiner has contacted, and the servers known longest. They are asked whatever their distance from a key.
// Their answers only add candidates, so one honest anchor is enough.

const (
	// anchorsMax is how many bootstrap peers one lookup asks.
	anchorsMax = 3
	// introductionsMin is how many strangers of a bucket a refresh meets without a sign of an attack.
	introductionsMin = 2
)

// anchors returns up to count random bootstrap peers and one long-known server. Further long-known
// servers stand in for unreachable bootstrap peers.
func (d *DHT) anchors(count int) (anchors []peer.AddrInfo) {
	if d.network.ipfs() {
		return nil
	}
	for _, p := range shuffled(d.bootstrap) {
		if s, known := d.book.Get(p.ID); len(anchors) < count && known && s.State != addrbook.Unreachable {
			anchors = append(anchors, p)
		}
	}
	for _, s := range shuffled(d.book.Oldest(replicas)) {
		if len(anchors) <= count && !slices.ContainsFunc(d.bootstrap, func(p peer.AddrInfo) bool { return p.ID == s.ID }) {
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
	lost := slices.DeleteFunc(shuffled(d.bootstrap), func(p peer.AddrInfo) bool {
		s, known := d.book.Get(p.ID)
		return known && s.State != addrbook.Unreachable || p.ID == d.host.ID() || d.o.Refuse(p.ID)
	})
	d.askAll(ctx, c, lost[:min(len(lost), anchorsMax)], d.host.ID())
}

// meetThroughAnchors meets strangers that anchors name for a key. The address book thus holds a fair
// sample of each bucket, even of one that is full of Sybils, and lookups outlive the bootstrap peers.
func (d *DHT) meetThroughAnchors(ctx context.Context, c *core, key peer.ID) {
	anchors, introductions := 1, introductionsMin
	if d.suspicion.aroused() {
		anchors, introductions = anchorsMax, replicas
	}
	strangers := slices.DeleteFunc(shuffled(d.askAll(ctx, c, d.anchors(anchors), key)), func(p peer.AddrInfo) bool {
		s, known := d.book.Get(p.ID)
		return known && s.State != addrbook.Unreachable || p.ID == d.host.ID()
	})
	d.askAll(ctx, c, strangers[:min(len(strangers), introductions)], key)
}

// askAll asks peers for the nearest to a key, and returns each named peer once.
func (d *DHT) askAll(ctx context.Context, c *core, peers []peer.AddrInfo, key peer.ID) (named []peer.AddrInfo) {
	ctx, cancel := d.pacer.within(ctx, refreshLookupTimeMax)
	defer cancel()
	answers := make([][]peer.AddrInfo, len(peers))
	var tasks sync.WaitGroup
	for i, p := range peers {
		tasks.Go(func() { answers[i], _ = d.askNearest(ctx, c, p, key) }) // any may be gone
	}
	tasks.Wait()
	for _, p := range slices.Concat(answers...) {
		if !slices.ContainsFunc(named, func(o peer.AddrInfo) bool { return o.ID == p.ID }) {
			named = append(named, p)
		}
	}
	return named
}

func shuffled[T any](s []T) []T {
	s = slices.Clone(s)
	rand.Shuffle(len(s), func(i, j int) { s[i], s[j] = s[j], s[i] })
	return s
}
