package dht

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p-kad-dht/amino"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/dht/keyspace"
)

const (
	// refreshWidth is the width of a refresh's walks. kad-dht's lookup ends at the same width, but asks
	// ten peers at a time and finally all twenty: four times the requests and dials.
	refreshWidth = amino.DefaultResiliency
	// walkRunning is how many requests run at once, besides stalled ones.
	walkRunning = amino.DefaultConcurrency
	// stallTime is how long a walk waits for an answer before it asks a further peer: a dial to a dead peer takes
	// seconds to fail.
	stallTime = time.Second
	// stallTimeMax is how long a walk that has enough answers waits for a nearer peer.
	stallTimeMax = 3 * time.Second
	// requestsPerWidth limits a walk's requests, in case peers keep naming nearer ones.
	requestsPerWidth = 20
	// missesMax is how many of a peer's referrals may fail before its remaining ones are tried last.
	missesMax = 4
	// candidateAddrsMax bounds the addresses that answers can pile on one candidate.
	candidateAddrsMax = 4 * snapshotAddrsMax
)

// walk is a Kademlia lookup for refreshes, cross-checks and surveys. Unlike kad-dht's it does not depend
// on the routing table's nearest peers, which may all be Sybils. The caller sets the first group of fields.
type walk struct {
	dht      *DHT
	core     *core
	request  *pb.Message
	width    int                     // how many of the nearest peers must answer
	bySubnet bool                    // as many must also answer from different subnets, by addrbook.BySubnet
	anchors  []peer.AddrInfo         // these must answer too
	avoid    func(keyspace.Key) bool // if not nil, reports the peers that must not be asked
	onAnswer func(*pb.Message)       // if not nil, gets each answer

	key  keyspace.Key
	near []*candidate // the nearest first
	byID map[peer.ID]*candidate
}

// candidate is a peer that a walk has heard of.
type candidate struct {
	peer.AddrInfo
	distance      float64
	step          step
	asked         time.Time
	hasNewAddrs   bool            // it was named with new addresses since it was asked
	namedBy       *candidate      // nil if this node knew it
	misses        int             // its referrals that stalled or failed
	subnet        addrbook.Subnet // of its connection, if there was one
	claimedWeight int             // used while subnet is unknown: the lowest weight that a referral's addresses gave it
}

// step is how far a walk has come with a candidate, from the best to the worst.
type step int

const (
	stepAnswered step = iota
	stepAsked
	stepNamed
	stepStalled
	stepFailed
)

// reply is the outcome of one request. The answer is nil if that failed.
type reply struct {
	from   *candidate
	answer *pb.Message
}

// walkTo returns the peers nearest to key for a refresh, as far as they are known when the walk ends.
func (d *DHT) walkTo(ctx context.Context, c *core, key peer.ID, anchors []peer.AddrInfo) ([]peer.AddrInfo, error) {
	limited, cancel := d.pacer.within(ctx, refreshLookupTimeMax)
	defer cancel()
	w := walk{dht: d, core: c, request: findNode(key), width: refreshWidth, anchors: anchors}
	w.run(limited)
	near := w.nearest()
	if len(near) == 0 {
		return nil, ErrNoPeers
	}
	return near, ctx.Err()
}

// run asks peers until the walk or ctx ends.
func (w *walk) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer cancel()
	tick := time.NewTicker(stallTime / 2)
	defer tick.Stop()
	if w.dht.pacer.paces(ctx) { // its dials are slow on purpose
		tick.Stop()
	}
	anchors, left := w.seed(), requestsPerWidth*w.width
	replies := make(chan reply, left)
	for ctx.Err() == nil {
		wanted, running := slices.Concat(anchors, w.front(stepStalled)), w.count(stepAsked)
		for _, to := range wanted {
			askable := to.step == stepNamed || (to.step == stepStalled && to.hasNewAddrs)
			if askable && left > 0 && running < walkRunning {
				left, running = left-1, running+1
				to.step, to.asked, to.hasNewAddrs = stepAsked, time.Now(), false
				info := to.AddrInfo
				tasks.Go(func() {
					answer, _ := w.dht.ask(ctx, w.core, info, w.request) // other peers take its place
					replies <- reply{to, answer}
				})
			}
		}
		pending := func(p *candidate) bool { return (p.step == stepNamed && left > 0) || w.awaits(p) }
		if !slices.ContainsFunc(wanted, pending) {
			return
		}
		select {
		case r := <-replies:
			w.take(r)
		case <-tick.C:
			w.noteStalls()
		case <-ctx.Done():
		}
	}
}

// seed adds the peers that the node knows, and returns the anchors among them.
func (w *walk) seed() (anchors []*candidate) {
	w.key, w.byID = keyspace.Of(w.request.GetKey()), make(map[peer.ID]*candidate)
	table := w.core.RoutingTable()
	for _, p := range table.NearestPeers(w.key[:], max(1, table.Size())) { // the nearest may all be avoided, or dead
		if len(w.near) < replicas || connected(w.core, p) {
			w.add(peer.AddrInfo{ID: p}, nil)
		}
	}
	known := w.dht.book.Nearest(w.key, replicas, addrbook.XOR)
	if w.bySubnet {
		known = append(known, w.dht.book.Nearest(w.key, 2*replicas, addrbook.BySubnet)...) // some share a subnet
	}
	for _, s := range known {
		w.add(infoOf(s), nil)
	}
	for _, p := range w.anchors {
		if anchor := w.add(p, nil); anchor != nil {
			anchors, anchor.misses = append(anchors, anchor), -replicas // all of an anchor's referrals are tried
		}
	}
	return anchors
}

// add notes a peer, and returns nil if it must not be asked.
func (w *walk) add(p peer.AddrInfo, namedBy *candidate) *candidate {
	c := w.byID[p.ID]
	if c == nil {
		key := keyspace.Of([]byte(p.ID))
		if p.ID == w.dht.host.ID() || w.dht.o.Refuse(p.ID) {
			return nil
		}
		if w.avoid != nil && w.avoid(key) {
			return nil
		}
		s, _ := w.dht.book.Get(p.ID)
		c = &candidate{AddrInfo: peer.AddrInfo{ID: p.ID}, distance: keyspace.Distance(w.key, key), step: stepNamed, namedBy: namedBy, subnet: s.Subnet}
		i, _ := slices.BinarySearchFunc(w.near, c, func(a, b *candidate) int { return cmp.Compare(a.distance, b.distance) })
		w.near, w.byID[p.ID] = slices.Insert(w.near, i, c), c
	}
	if c.step == stepAnswered {
		return c
	}
	if c.namedBy != nil && namedBy != nil && namedBy.misses < c.namedBy.misses {
		c.namedBy = namedBy
	}
	p.Addrs = p.Addrs[:min(len(p.Addrs), candidateAddrsMax)]
	if w.bySubnet && c.claimedWeight != 1 {
		weight := w.dht.book.ClaimedWeight(p.Addrs)
		c.claimedWeight = min(weight, cmp.Or(c.claimedWeight, weight))
	}
	for _, a := range p.Addrs {
		if !ma.Contains(c.Addrs, a) { // the earlier ones may be stale, or a Sybil's lies
			c.Addrs, c.hasNewAddrs = append(c.Addrs, a), true
		}
	}
	c.Addrs = c.Addrs[max(0, len(c.Addrs)-candidateAddrsMax):]
	if c.step == stepFailed && c.hasNewAddrs {
		c.step, c.namedBy = stepNamed, namedBy
	}
	return c
}

func (w *walk) take(r reply) {
	switch p := r.from; {
	case p.step == stepAnswered: // it was asked twice
	case r.answer == nil && p.hasNewAddrs:
		p.miss(stepNamed)
	case r.answer == nil:
		p.miss(stepFailed)
	default:
		if p.step == stepStalled && p.namedBy != nil { // it was only slow
			p.namedBy.misses--
		}
		p.step, p.claimedWeight = stepAnswered, 1
		if remote := w.dht.remoteAddr(p.ID); remote != nil {
			p.subnet = addrbook.SubnetOf(remote)
		}
		for _, o := range w.dht.namedIn(w.core, r.answer) {
			w.add(o, p)
		}
		if w.onAnswer != nil {
			w.onAnswer(r.answer)
		}
	}
}

func (w *walk) noteStalls() {
	for _, p := range w.near {
		if p.step == stepAsked && time.Since(p.asked) >= stallTime {
			p.miss(stepStalled)
		}
	}
}

// miss notes that a request got no timely answer.
func (p *candidate) miss(next step) {
	if p.step == stepAsked && p.namedBy != nil {
		p.namedBy.misses++
	}
	p.step = next
}

// awaits reports whether a peer's answer is worth waiting for. On a slow link all requests stall.
func (w *walk) awaits(p *candidate) bool {
	if p.step == stepStalled {
		return time.Since(p.asked) < stallTimeMax || w.count(stepAnswered) < refreshWidth
	}
	return p.step == stepAsked
}

func (w *walk) count(s step) (n int) {
	for _, p := range w.near {
		if p.step == s {
			n++
		}
	}
	return n
}
