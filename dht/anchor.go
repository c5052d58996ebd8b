package dht

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// Anchors are peers that an attacker cannot become by choosing IDs: the servers known longest, the servers that others
// hide, and the bootstrap peers, which every joiner has contacted. They are asked whatever their distance from a key.
// Their answers only add candidates, so one honest anchor is enough.

const (
	// anchorsMax is how many anchors of each kind a lookup asks under attack, or when it joins.
	anchorsMax = 3
	// hiddenMax is how many of the most omitted servers are candidates.
	hiddenMax = 64
	// introductionsMax is how many hidden servers of a bucket one refresh contacts.
	introductionsMax = replicas / 2

	// All nodes share the same few bootstrap peers, so a node has a budget for asking them as anchors. The burst covers
	// its first refresh and lookups, during which an attack shows. After that, 100,000 idle nodes send them 14 requests
	// a second.
	bootstrapBurst = 24
	bootstrapGap   = 2 * time.Hour
	// Under attack, a node has this budget on top.
	attackBurst = 64
	attackGap   = 10 * time.Second
)

// bootstrapBudget limits the requests to bootstrap peers as anchors.
type bootstrapBudget struct{ usual, underAttack *rate.Limiter }

func newBootstrapBudget() bootstrapBudget {
	return bootstrapBudget{rate.NewLimiter(rate.Every(bootstrapGap), bootstrapBurst), rate.NewLimiter(rate.Every(attackGap), attackBurst)}
}

// anchors draws the anchors for one lookup, and charges the bootstrap peers among them to the budget. Without
// evidence of an attack it draws count of each kind.
func (d *DHT) anchors(key keyspace.Key, count int) (anchors []peer.AddrInfo) {
	if d.network.ipfs() {
		return nil
	}

	budget := d.budget.usual
	if d.suspicion.active() {
		count, budget = anchorsMax, d.budget.underAttack
	}
	for _, p := range shuffled(d.bootstrap) {
		if len(anchors) < count && d.knowsAlive(p.ID) && budget.Allow() {
			anchors = append(anchors, p)
		}
	}

	// draw adds up to count random servers that are neither bootstrap peers nor drawn already.
	draw := func(from []addrbook.Server, count int) {
		for _, s := range shuffled(from) {
			if count > 0 && !containsPeer(d.bootstrap, s.ID) && !containsPeer(anchors, s.ID) {
				anchors = append(anchors, infoOf(s))
				count--
			}
		}
	}
	draw(d.book.Oldest(replicas), 1+count-len(anchors)) // further ones stand in for the bootstrap peers

	// Of the hidden servers, draw some of the most omitted, and then those nearest to the key.
	hidden := d.book.MostOmitted(hiddenMax)
	draw(hidden[:min(len(hidden), 2*anchorsMax)], anchorsMax)
	slices.SortFunc(hidden, func(a, b addrbook.Server) int {
		return keyspace.CompareDistance(key, keyspace.Of([]byte(a.ID)), keyspace.Of([]byte(b.ID)))
	})
	draw(hidden[:min(len(hidden), anchorsMax)], anchorsMax) // these know most about the key's surroundings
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
	target := keyspace.Of([]byte(key))
	nearer := func(a, b peer.AddrInfo) int {
		return keyspace.CompareDistance(target, keyspace.Of([]byte(a.ID)), keyspace.Of([]byte(b.ID)))
	}

	// The nearest peer in each anchor's answer stands for the key's neighbours.
	var named, neighbours, hidden []peer.AddrInfo
	const count = 2 // one may be hostile
	for _, answer := range d.askAll(ctx, c, d.anchors(target, count), key) {
		if p := slices.MinFunc(answer, nearer); !containsPeer(neighbours, p.ID) {
			neighbours = append(neighbours, p)
		}
		named = append(named, answer...)
	}

	// A server is hidden if a neighbour omits it but names a more distant one. Those known to be alive need no visit.
	for _, answer := range d.askAll(ctx, c, neighbours, key) {
		last := slices.MaxFunc(answer, nearer)
		for _, p := range named {
			newlyOmitted := !containsPeer(answer, p.ID) && !containsPeer(hidden, p.ID)
			if newlyOmitted && !d.knowsAlive(p.ID) && nearer(p, last) < 0 {
				hidden = append(hidden, p)
			}
		}
	}

	hidden = shuffled(hidden)[:min(len(hidden), introductionsMax)]
	d.askAll(ctx, c, hidden, key)
	for _, p := range hidden {
		d.book.NoteOmission("", p.ID) // only those that have answered are in the book
	}
}

// askAll sends FIND_NODE for a key to all peers at once, and returns the answers that are not empty.
func (d *DHT) askAll(ctx context.Context, c *core, peers []peer.AddrInfo, key peer.ID) [][]peer.AddrInfo {
	ctx, cancel := d.pacer.within(ctx, searchTime)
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
