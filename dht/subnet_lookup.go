package dht

import (
	"cmp"
	"context"
	"slices"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

const (
	// subnetLookupTime is for a whole subnet lookup, and stepTime for one dial or question.
	subnetLookupTime = 20 * time.Second
	stepTime         = 5 * time.Second
	// stepsMax bounds the dials and questions of a subnet lookup, and so the peers that it hears of.
	stepsMax = 200
	// stepsRunning is how many run at once. referralsRunning of them may be dials to strangers
	// that one peer has named, so that its inventions cannot hold up the others.
	stepsRunning     = 16
	referralsRunning = 4
)

// question is what a subnet lookup asks each peer. It returns the closer peers of the answer.
type question func(context.Context, *pb.ProtocolMessenger, peer.ID) ([]*peer.AddrInfo, error)

// findNode asks only for the peers nearest to a key.
func findNode(key []byte) question {
	return func(ctx context.Context, m *pb.ProtocolMessenger, p peer.ID) ([]*peer.AddrInfo, error) {
		return m.GetClosestPeers(ctx, p, peer.ID(key))
	}
}

// subnetLookup is a Kademlia lookup in which a subnet counts as one peer. A peer's distance is multiplied by
// the number of servers in its subnet, which cancels the advantage of having many, and only the
// nearest peer of a subnet is asked. A stranger is dialled first, to learn its true subnet: the
// addresses that it is named with can only count against it.
type subnetLookup struct {
	dht     *DHT
	core    *core
	key     keyspace.Key
	leads   map[peer.ID]*lead
	running int
	dials   map[peer.ID]int // running, by the peer that named the stranger
}

// lead is a peer that a subnet lookup has heard of.
type lead struct {
	peer.AddrInfo
	distance float64
	namedBy  peer.ID // empty if the node knew it
	claimed  int     // servers in its subnet, by the most favourable answer that has named it
	state    leadState
}

type leadState int

const (
	leadWaiting leadState = iota
	leadDialling
	leadAsking
	leadAnswered
	leadUnreachable // at the addresses named so far
	leadFailed
)

// outcome is that of a step: a dial or a question.
type outcome struct {
	lead   *lead
	state  leadState
	closer []*peer.AddrInfo
}

// lookupBySubnet asks the nearest peers of different subnets a question, and returns those that answered, up
// to replicas. They are offered a slot in the table.
func (d *DHT) lookupBySubnet(ctx context.Context, c *core, key []byte, ask question) []peer.ID {
	m, err := pb.NewProtocolMessenger(c.MessageSender())
	if err != nil {
		return nil // it has no options that could fail
	}
	ctx, cancel := d.pacer.within(ctx, subnetLookupTime)
	defer cancel()
	w := subnetLookup{dht: d, core: c, key: keyspace.Of(key), leads: make(map[peer.ID]*lead), dials: make(map[peer.ID]int)}
	for _, p := range d.bootstrap {
		w.hear(p, "")
	}
	for _, p := range c.RoutingTable().ListPeers() {
		w.hear(peer.AddrInfo{ID: p}, "")
	}
	steps := make(chan outcome)
	for left := stepsMax; ; {
		for _, l := range w.front(func(l *lead) bool { return l.state <= leadAnswered }) {
			if left > 0 && ctx.Err() == nil && w.begin(l) {
				left--
				to, state := l.AddrInfo, l.state
				go func() { steps <- w.take(ctx, outcome{lead: l, state: state}, to, m, ask) }()
			}
		}
		if w.running == 0 {
			break
		}
		w.end(<-steps)
	}
	var found []peer.ID
	for _, l := range w.front(func(l *lead) bool { return l.state == leadAnswered }) {
		found = append(found, l.ID)
	}
	return found
}

// hear notes a peer. One that was unreachable is tried again: a Sybil may have named it with false
// addresses.
func (w *subnetLookup) hear(p peer.AddrInfo, namedBy peer.ID) {
	if p.ID == w.dht.host.ID() || !w.dht.mayAsk(w.core, p) {
		return
	}
	l := w.leads[p.ID]
	if l == nil {
		l = &lead{AddrInfo: peer.AddrInfo{ID: p.ID}, distance: distance(w.key, keyspace.Of([]byte(p.ID))), namedBy: namedBy}
		w.leads[p.ID] = l
	}
	p.Addrs = p.Addrs[:min(len(p.Addrs), snapshotAddrsMax)]
	if l.claimed != 1 {
		n := w.dht.subnets.mostAt(p.Addrs)
		l.claimed = min(n, cmp.Or(l.claimed, n))
	}
	for _, a := range p.Addrs {
		if !ma.Contains(l.Addrs, a) {
			l.Addrs = append(l.Addrs, a)
			if l.state == leadUnreachable {
				l.state, l.namedBy = leadWaiting, namedBy
			}
		}
	}
	l.Addrs = l.Addrs[max(0, len(l.Addrs)-referralsRunning*snapshotAddrsMax):]
}

// front returns the best of some leads, one of each subnet, until it has replicas that the node has
// met. The strangers among them take no peer's place, as they may not exist.
func (w *subnetLookup) front(among func(*lead) bool) (front []*lead) {
	type ranked struct {
		*lead
		subnet subnet
		rank   float64
		met    bool
	}
	all := make([]ranked, 0, len(w.leads))
	for _, l := range w.leads {
		if among(l) {
			at, servers, met := w.dht.subnets.of(l.ID)
			if !met {
				servers = l.claimed // saves dialling most Sybils
			}
			all = append(all, ranked{l, at, l.distance * float64(servers), met || l.state == leadAnswered})
		}
	}
	slices.SortFunc(all, func(a, b ranked) int { return cmp.Compare(a.rank, b.rank) })
	taken, places := make(map[subnet]bool), replicas
	for _, l := range all {
		if l.subnet.IsValid() && taken[l.subnet] {
			continue
		}
		front, taken[l.subnet] = append(front, l.lead), true
		if l.met {
			if places--; places == 0 {
				break
			}
		}
	}
	return front
}

// begin reports whether there is a step to take with a lead now, and counts it as running.
func (w *subnetLookup) begin(l *lead) bool {
	if l.state != leadWaiting || w.running == stepsRunning {
		return false
	}
	switch _, _, met := w.dht.subnets.of(l.ID); {
	case met:
		l.state = leadAsking
	case l.namedBy != "" && w.dials[l.namedBy] == referralsRunning:
		return false
	default:
		l.state = leadDialling
		w.dials[l.namedBy]++
	}
	w.running++
	return true
}

// take dials a peer, and asks it if the step is a question. It runs beside the subnet lookup's loop.
func (w *subnetLookup) take(ctx context.Context, s outcome, to peer.AddrInfo, m *pb.ProtocolMessenger, ask question) outcome {
	ctx, cancel := w.dht.pacer.within(ctx, stepTime)
	defer cancel()
	if w.dht.pacer.Connect(ctx, to) != nil || !w.dht.countServer(w.core, to.ID) {
		s.state = leadUnreachable
		return s
	}
	if s.state == leadDialling {
		s.state = leadWaiting
		return s
	}
	closer, err := ask(ctx, m, to.ID)
	if err != nil {
		s.state = leadFailed
		return s
	}
	w.dht.admit(w.core, to.ID)
	s.state, s.closer = leadAnswered, closer
	return s
}

func (w *subnetLookup) end(s outcome) {
	w.running--
	if s.lead.state == leadDialling {
		w.dials[s.lead.namedBy]--
	}
	s.lead.state = s.state
	for _, p := range s.closer {
		w.hear(*p, s.lead.ID)
	}
}

// within limits the time of some work, unless its dials have to wait for their turn.
func (h *pacer) within(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if h.paces(ctx) {
		limit = pacedTimeMax
	}
	return context.WithTimeout(ctx, limit)
}
