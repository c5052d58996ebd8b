// Package nat models the NAT of home routers and carriers. It maps connections to external ports and
// filters inbound packets.
//
// It is a table of endpoints with Linux's timeouts, without clocks, goroutines or packet data.
// Package link rewrites real packets by it, and the simulator's networks ask it what gets in.
//
// Invariant: an inbound packet is admitted only from an address and port that an inner host has sent to.
package nat

import (
	"math/rand/v2"
	"net/netip"
	"time"
)

// Options select the kind of NAT. The zero value is that of most homes: an inner port maps to one external port for
// all destinations, and keeps its number if that is free.
type Options struct {
	Symmetric bool // another port for each destination, at random
	Renumbers bool // never keeps the port, as carriers do
	NoUDP     bool // lets no UDP through
	// Seed decides ports.
	Seed uint64
}

const (
	portMin = 20000 // of the ports that a router chooses
	portMax = 59999

	flowsMax = 1 << 16 // further flows are dropped
	triesMax = 64      // for a free port

	silentMax = 30 * time.Second // idle timeout for unanswered UDP
	spokenMax = 2 * time.Minute  // for answered UDP
	openMax   = 5 * 24 * time.Hour
	halfMax   = 2 * time.Minute  // for TCP that has not begun, or is ending
	brokenMax = 10 * time.Second // for TCP after a reset
	sweepTime = time.Second      // between sweeps for expired flows
)

// Packet holds the header fields that a router reads.
type Packet struct {
	TCP      bool // else UDP
	From, To netip.AddrPort
	// Of TCP:
	Begins, Ends, Breaks bool // SYN, FIN, RST
}

// Table is a router's connection table. It is not safe for concurrent use, and the times given to its methods must not
// decrease.
type Table struct {
	o       Options
	outside netip.Addr
	rng     *rand.Rand
	sources map[source]*mapping
	ports   map[port]*mapping
	flows   map[flow]*state
	swept   time.Time
	count   Count
}

// Count counts a router's connections.
type Count struct {
	Open int   // tracked now
	Most int   // the peak of Open
	All  int64 // so far
}

// source is the key of a mapping to an external port.
type source struct {
	tcp    bool
	inside netip.AddrPort
	to     netip.AddrPort // of symmetric routers
}

type port struct {
	tcp    bool
	number uint16
}

type mapping struct {
	source
	port  uint16
	flows int
}

// flow is a connection as it is seen outside.
type flow struct {
	port
	to netip.AddrPort
}

type state struct {
	mapping               *mapping
	seen                  time.Time
	answered, ends, broke bool
}

// New returns a router with the external address outside.
func New(outside netip.Addr, o Options) *Table {
	return &Table{
		o: o, outside: outside, rng: rand.New(rand.NewPCG(o.Seed, 3)),
		sources: make(map[source]*mapping), ports: make(map[port]*mapping), flows: make(map[flow]*state),
	}
}

// Options returns the router's kind.
func (t *Table) Options() Options { return t.o }

// Out returns the external source address of an outbound packet; ok is false if the packet is dropped.
func (t *Table) Out(now time.Time, p Packet) (from netip.AddrPort, ok bool) {
	blockedUDP := t.o.NoUDP && !p.TCP
	if blockedUDP || p.To.Addr() == t.outside {
		return from, false // no hairpinning: the external address does not lead back inside
	}
	t.sweep(now)

	// Find or create the mapping to an external port. A symmetric NAT has one for each destination.
	s := source{tcp: p.TCP, inside: p.From}
	if t.o.Symmetric {
		s.to = p.To
	}
	m := t.sources[s]
	if m == nil {
		number, free := t.choose(p)
		if !free || len(t.flows) >= flowsMax {
			return from, false
		}
		m = &mapping{source: s, port: number}
		t.sources[s], t.ports[port{p.TCP, number}] = m, m
	}

	// Track the flow, so that In admits the replies. An expired flow starts over as a new connection.
	f := flow{port{p.TCP, m.port}, p.To}
	known := t.flows[f]
	switch {
	case known == nil && len(t.flows) >= flowsMax:
		return from, false
	case known == nil:
		known = &state{mapping: m}
		t.flows[f] = known
		m.flows++
		t.count.All++
		t.count.Most = max(t.count.Most, len(t.flows))
	case known.over(now): // and not swept yet
		*known = state{mapping: m}
		t.count.All++
	}
	known.note(now, p)
	return netip.AddrPortFrom(t.outside, m.port), true
}

// In returns the inner destination of an inbound packet; ok is false if the packet is dropped.
func (t *Table) In(now time.Time, p Packet) (to netip.AddrPort, ok bool) {
	known := t.flowOf(now, p)
	if known == nil {
		return to, false
	}
	known.answered = true
	known.note(now, p)
	return known.mapping.inside, true
}

// Admits reports whether In would pass a packet, and changes nothing.
func (t *Table) Admits(now time.Time, p Packet) bool { return t.flowOf(now, p) != nil }

// flowOf returns the live flow to which an inbound packet belongs, or nil.
func (t *Table) flowOf(now time.Time, p Packet) *state {
	known := t.flows[flow{port{p.TCP, p.To.Port()}, p.From}]
	if known == nil || known.over(now) {
		return nil
	}
	return known
}

// Count forgets the expired connections, and returns the counters.
func (t *Table) Count(now time.Time) Count {
	t.swept = time.Time{}
	t.sweep(now)
	t.count.Open = len(t.flows)
	return t.count
}

// choose returns an unused external port; free is false if it has found none.
func (t *Table) choose(p Packet) (number uint16, free bool) {
	number = p.From.Port()
	free = !t.o.Symmetric && !t.o.Renumbers && t.ports[port{p.TCP, number}] == nil
	for range triesMax {
		if free {
			break
		}
		number = portMin + uint16(t.rng.IntN(portMax-portMin+1))
		free = t.ports[port{p.TCP, number}] == nil
	}
	return number, free
}

// sweep forgets the expired flows, at most once per sweepTime.
func (t *Table) sweep(now time.Time) {
	if now.Sub(t.swept) < sweepTime {
		return
	}
	t.swept = now
	for f, s := range t.flows {
		if s.over(now) {
			t.forget(f)
		}
	}
}

func (t *Table) forget(f flow) {
	m := t.flows[f].mapping
	delete(t.flows, f)
	m.flows--
	if m.flows == 0 {
		delete(t.sources, m.source)
		delete(t.ports, f.port)
	}
}

func (s *state) note(now time.Time, p Packet) {
	s.seen = now
	if p.Begins {
		s.ends, s.broke = false, false
	}
	s.ends = s.ends || p.Ends
	s.broke = s.broke || p.Breaks
}

// over reports whether a connection has exceeded its idle timeout.
func (s *state) over(now time.Time) bool {
	tcp, patience := s.mapping.tcp, silentMax
	switch {
	case !tcp && s.answered:
		patience = spokenMax
	case tcp && s.broke:
		patience = brokenMax
	case tcp && (s.ends || !s.answered):
		patience = halfMax
	case tcp:
		patience = openMax
	}
	return now.Sub(s.seen) > patience
}
