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
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

const (
	// refreshWidth is the width of a refresh's walks. kad-dht's lookup ends at the same width, but asks
	// ten peers at a time and finally all twenty: four times the requests and dials.
	refreshWidth = amino.DefaultResiliency
	// walkRunning is how many requests run at once on the way to a key, besides stalled ones. Only the quickest answer
	// of each hop counts, and each request costs a dial. The key's neighbours are asked all at once.
	walkRunning = 6
	// searchTime is the timeout of a walk. Referrals to invented peers could make it last for minutes.
	searchTime = 30 * time.Second
	// stallTime is how long a walk waits for an answer before it asks a further peer: a dial to a dead peer takes
	// seconds to fail.
	stallTime = time.Second
	// stallTimeMax is how long a walk that has enough answers waits for a nearer peer.
	stallTimeMax = 3 * time.Second
	// requestsPerWidth limits a walk's requests, in case peers keep naming nearer ones.
	requestsPerWidth  = 20
	searchRequestsMax = requestsPerWidth * replicas
	// quorum is how many of the nearest peers settle a search. Any two such groups overlap.
	quorum = replicas * 3 / 5
	// missesMax is how many of a peer's referrals may fail before its remaining ones are tried last.
	missesMax = 4
	// candidateAddrsMax bounds the addresses that answers can pile on one candidate.
	candidateAddrsMax = 4 * snapshotAddrsMax
)

// walk is the Kademlia lookup behind every operation. Unlike kad-dht's, it goes on past dead peers without waiting for
// their dials, and does not depend on the routing table's nearest peers, which may all be Sybils. The caller sets the
// first two groups of fields.
type walk struct {
	dht         *DHT
	core        *core
	request     *pb.Message
	width       int                     // how many of the nearest peers must answer
	bySubnet    bool                    // as many must also answer from different subnets, by addrbook.BySubnet
	anchorCount int                     // anchors that must answer too: see DHT.anchors
	private     bool                    // the key is a user's: see walk_cover.go
	avoid       func(keyspace.Key) bool // if not nil, reports the peers that must not be asked
	early       *earlyRequest           // if not nil, a peer that has the request already
	record      *pb.Message             // if not nil, a provider record that goes ahead of the request to likely neighbours

	// Each of these may be nil. They are called by the goroutine of run, and must not block.
	onAnswer    func(peer.ID, *pb.Message)
	onNeighbour func(peer.ID) // once for each peer that has answered and is among the nearest at that time
	onSettled   func()        // see isSettled

	key          keyspace.Key
	near         []*candidate // the nearest first
	byID         map[peer.ID]*candidate
	anchors      []*candidate
	hasNeighbour bool // the walk has reached the key
}

// candidate is a peer that a walk has heard of.
type candidate struct {
	peer.AddrInfo
	distance      float64
	step          step
	asked         time.Time
	hasNewAddrs   bool            // it was named with new addresses since it was asked
	pointedTheWay bool            // it has answered for a cover key
	hasRecord     bool            // its answer has confirmed walk.record
	isNeighbour   bool            // see walk.onNeighbour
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
	from      *candidate
	request   *pb.Message
	answer    *pb.Message
	hasRecord bool // see candidate
}

// walkTo returns the peers nearest to key for a refresh, as far as they are known when the walk ends.
func (d *DHT) walkTo(ctx context.Context, c *core, key peer.ID) ([]peer.AddrInfo, error) {
	w := walk{dht: d, core: c, request: findNode(key), width: refreshWidth}
	if key == d.host.ID() {
		w.anchorCount = anchorsMax
	}
	w.run(ctx)
	near := w.nearest()
	if len(near) == 0 {
		return nil, ErrNoPeers
	}
	return near, ctx.Err()
}

// newSearch returns a walk to all the peers that keep a key's records.
func (d *DHT) newSearch(c *core, request *pb.Message) *walk {
	w := &walk{dht: d, core: c, request: request, width: replicas, private: true, bySubnet: d.concentrated()}
	if d.isWary() {
		w.anchorCount = 1
	}
	return w
}

// run asks peers until the walk or ctx ends. Each turn asks the anchors and the front, which is the best candidates so
// far, and then waits for one reply or tick. Answers add nearer candidates, so the front moves towards the key. The
// walk ends when it has no such peer left to ask or to wait for.
func (w *walk) run(ctx context.Context) {
	ctx, cancel := w.dht.pacer.within(ctx, searchTime)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer cancel()

	// Ticks detect stalled requests.
	tick := time.NewTicker(stallTime / 4)
	defer tick.Stop()
	paced := w.dht.pacer.paces(ctx)
	if paced { // its dials are slow on purpose
		tick.Stop()
	}

	// The channel has room for every reply, so no request blocks after the loop has ended.
	left := requestsPerWidth * w.width
	replies := make(chan reply, left)
	w.seed()
	for ctx.Err() == nil {
		front := w.front(stepStalled)
		w.noteNeighbours(front)
		wanted := slices.Concat(w.anchors, front)
		free := w.runningMax(paced) - w.count(stepAsked)
		for _, to := range wanted {
			if to.askable() && left > 0 && free > 0 {
				left--
				free--
				ask := w.begin(to)
				tasks.Go(func() { replies <- ask(ctx) })
			}
		}

		// A stalled peer is not due, but awaits may give it more time. onSettled lets the caller use the result while
		// the walk goes on.
		isDue := func(p *candidate) bool { return (p.step == stepNamed && left > 0) || p.step == stepAsked }
		due := slices.ContainsFunc(wanted, isDue)
		if !due && !slices.ContainsFunc(wanted, w.awaits) {
			return
		}
		if w.onSettled != nil && w.isSettled(front, due) {
			w.onSettled()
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

// runningMax returns how many requests may run, besides stalled ones.
func (w *walk) runningMax(paced bool) int {
	switch {
	case paced: // further dials would only queue, and be outdated at their turn
		return refreshWidth
	case w.width < replicas && w.dht.fullAnswers.Load(): // a narrow walk is meant to be cheap
		return w.width + len(w.anchors)
	case w.hasNeighbour || !w.dht.fullAnswers.Load():
		return walkRunning + w.width
	}
	return walkRunning + len(w.anchors)
}

func (p *candidate) askable() bool {
	return p.step == stepNamed || (p.step == stepStalled && p.hasNewAddrs)
}

// begin marks a candidate as asked, and returns a function that asks it from any goroutine.
func (w *walk) begin(to *candidate) func(context.Context) reply {
	info := to.AddrInfo
	request := w.requestFor(to)
	withRecord := w.record != nil && request == w.request && w.isLikelyNeighbour(to)
	to.step = stepAsked
	to.asked = time.Now()
	to.hasNewAddrs = false

	return func(ctx context.Context) reply {
		if w.early != nil && w.early.to == info.ID {
			if answer := w.early.await(ctx); answer != nil {
				return reply{from: to, request: w.request, answer: answer}
			}
		}

		if withRecord {
			answer, err := w.dht.ask(ctx, w.core, info, request, w.record)
			// A server that refuses the record resets the stream, and may still point the way.
			if err == nil || !mayHaveRefused(w.core, info.ID, err) {
				return reply{from: to, request: request, answer: answer, hasRecord: err == nil}
			}
		}

		answer, _ := w.dht.ask(ctx, w.core, info, request) // other peers take its place
		return reply{from: to, request: request, answer: answer}
	}
}

// isLikelyNeighbour reports whether a candidate that is about to be asked will probably stay among the nearest.
func (w *walk) isLikelyNeighbour(p *candidate) bool {
	if slices.Contains(w.anchors, p) {
		return false
	}
	return w.hasNeighbour || p.distance <= w.dht.holderRadius(w.core)
}

// noteNeighbours reports the peers that are still in front after their own answers. A distant peer is not, since it has
// named enough nearer ones.
func (w *walk) noteNeighbours(front []*candidate) {
	for _, p := range front {
		if p.step != stepAnswered || p.isNeighbour {
			continue
		}
		p.isNeighbour = true
		w.hasNeighbour = true
		if w.onNeighbour != nil {
			w.onNeighbour(p.ID)
		}
	}
}

// seed adds the peers that the node knows.
func (w *walk) seed() {
	w.key = keyspace.Of(w.request.GetKey())
	w.byID = make(map[peer.ID]*candidate)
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

	if w.anchorCount == 0 {
		return
	}
	for _, p := range w.dht.anchors(w.key, w.anchorCount) {
		if anchor := w.add(p, nil); anchor != nil {
			anchor.misses = -replicas // all of an anchor's referrals are tried
			w.anchors = append(w.anchors, anchor)
		}
	}
}

// add notes a peer, or merges a further referral into its candidate. It returns nil if the peer must not be asked.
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
		w.near = slices.Insert(w.near, i, c)
		w.byID[p.ID] = c
	}
	if c.step == stepAnswered {
		return c
	}

	// The most reliable referrer and the lowest claimed weight count, so a Sybil cannot demote a peer by naming it.
	if c.namedBy != nil && namedBy != nil && namedBy.misses < c.namedBy.misses {
		c.namedBy = namedBy
	}
	if w.bySubnet && c.claimedWeight != 1 {
		weight := w.dht.book.ClaimedWeight(p.Addrs)
		c.claimedWeight = min(weight, cmp.Or(c.claimedWeight, weight))
	}

	// The newest addresses are kept, and give a failed candidate another attempt.
	for _, a := range p.Addrs {
		if !ma.Contains(c.Addrs, a) { // the earlier ones may be stale, or a Sybil's lies
			c.Addrs = append(c.Addrs, a)
			c.hasNewAddrs = true
		}
	}
	c.Addrs = c.Addrs[max(0, len(c.Addrs)-candidateAddrsMax):]
	if c.step == stepFailed && c.hasNewAddrs {
		c.step, c.namedBy = stepNamed, namedBy
	}
	return c
}

// take applies the outcome of a request. A failed candidate is asked again if it has new addresses.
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
		p.step = stepAnswered
		p.hasRecord = r.hasRecord
		p.claimedWeight = 1
		if remote := w.dht.remoteAddr(p.ID); remote != nil {
			p.subnet = addrbook.SubnetOf(remote)
		}

		for _, o := range w.dht.namedIn(w.core, r.answer) {
			w.add(o, p)
		}
		w.anchors = slices.DeleteFunc(w.anchors, func(anchor *candidate) bool { return anchor == p })

		// An answer for a cover key only points the way. The peer gets the real request if it is in the front.
		if r.request != w.request {
			p.step = stepNamed
			p.pointedTheWay = true
		} else if w.onAnswer != nil {
			w.onAnswer(p.ID, r.answer)
		}
	}
}

func (w *walk) noteStalls() {
	limit := netpath.Stretch(w.dht.pacer, stallTime)
	for _, p := range w.near {
		if p.step == stepAsked && time.Since(p.asked) >= limit {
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
		return w.count(stepAnswered) < w.width || time.Since(p.asked) < netpath.Stretch(w.dht.pacer, stallTimeMax)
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
