// Package link models the path of packets between hosts: their lines and shared bottlenecks (package
// lastmile), latency by pair, jitter, loss, partitions and silent hosts.
//
// It is a state machine without clocks, goroutines or sockets, which package netns drives with real
// packets. It tracks connections only for NAT (package nat) and to refuse TCP across a partition.
// Congestion control is left to the kernels at both ends.
//
// Invariant: packets between two hosts stay in order, and every packet is delivered, waits in a
// bounded queue, or is counted as lost.
package link

import (
	"container/heap"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

// flightMax bounds the packets in flight in the whole network, since a line without a rate has no queue limit.
const flightMax = 1 << 16

// Options apply to all hosts. The zero value is a network without latency.
type Options struct {
	// Latency is how long a packet takes between two hosts, one way. Nil: none.
	Latency func(from, to int) time.Duration
	// Seed decides jitter and loss.
	Seed uint64
}

// Traffic counts the packets on a host's line, and their bytes including headers.
type Traffic struct {
	BytesOut, BytesIn     int64
	PacketsOut, PacketsIn int64
	Lost                  int64 // packets of this host that did not arrive, for whatever reason
}

// Delivery is a packet that has reached its host.
type Delivery struct {
	Host   int
	Due    time.Time
	Packet []byte
}

// Net is a network of hosts, which are numbered from 0. It is not safe for concurrent use, and the times given to its
// methods must not decrease.
type Net struct {
	o      Options
	rng    *rand.Rand
	hosts  []*host
	byAddr map[netip.Addr]int
	cuts   lastmile.Cuts
	shared lastmile.Bottlenecks
	order  map[[2]int]time.Time // of the last arrival, by pair
	events queue
	seq    uint64
}

type host struct {
	addr    netip.Addr
	line    lastmile.Line
	group   int
	silent  bool
	noUDP   bool
	gates   lastmile.Gates
	noise   lastmile.Noise
	traffic Traffic
	routers []*nat.Table // between the host and its line, the nearest first
}

// New makes a network without hosts.
func New(o Options) *Net {
	return &Net{
		o: o, rng: rand.New(rand.NewPCG(o.Seed, 2)),
		byAddr: make(map[netip.Addr]int), cuts: make(lastmile.Cuts), order: make(map[[2]int]time.Time),
	}
}

// Add adds a host with an IPv4 address and a perfect line, and returns its number.
func (n *Net) Add(addr netip.Addr) int {
	n.hosts = append(n.hosts, &host{addr: addr})
	n.byAddr[addr] = len(n.hosts) - 1
	return len(n.hosts) - 1
}

// SetLine changes a host's line from now on.
func (n *Net) SetLine(host int, l lastmile.Line) {
	h := n.hosts[host]
	h.line = l
	h.gates.Set(l)
}

// SetRouters puts routers between a host and its line, the nearest first. Others know the host by the
// address that Add was given, which is now the last router's.
func (n *Net) SetRouters(host int, routers ...nat.Options) {
	h := n.hosts[host]
	h.routers = nil
	for i, o := range routers {
		outside := h.addr
		if i < len(routers)-1 {
			outside = netip.AddrFrom4([4]byte{100, 64, byte(host), byte(2 + i)}) // a carrier's own network
		}
		h.routers = append(h.routers, nat.New(outside, o))
	}
}

// Reboot makes the routers of a host forget their connections, and gives the last one the public
// address addr, which may be the old one. Packets to an address that was given up are lost.
func (n *Net) Reboot(host int, addr netip.Addr) {
	h := n.hosts[host]
	delete(n.byAddr, h.addr)
	h.addr, n.byAddr[addr] = addr, host
	routers := make([]nat.Options, len(h.routers))
	for i, r := range h.routers {
		routers[i] = r.Options()
		routers[i].Seed++ // or it would choose the old ports again
	}
	n.SetRouters(host, routers...)
}

// Addr is the public address of a host.
func (n *Net) Addr(host int) netip.Addr { return n.hosts[host].addr }

// Count returns how many connections the router next to a host knows; none if there is no router.
func (n *Net) Count(now time.Time, host int) nat.Count {
	if len(n.hosts[host].routers) == 0 {
		return nat.Count{}
	}
	return n.hosts[host].routers[0].Count(now)
}

// SetGroup puts a host into a group; all begin in group 0.
func (n *Net) SetGroup(host, group int) { n.hosts[host].group = group }

// SetSilent drops all packets from and to a host, as if its power were gone.
func (n *Net) SetSilent(host int, silent bool) { n.hosts[host].silent = silent }

// SetNoUDP drops all UDP packets from and to a host, as some firewalls do.
func (n *Net) SetNoUDP(host int, noUDP bool) { n.hosts[host].noUDP = noUDP }

// SetCut separates the groups a and b, or joins them again. Hold drops the packets between them, so that TCP keeps
// retransmitting. Drop does so too, and answers TCP with a reset.
func (n *Net) SetCut(a, b int, c lastmile.Cut) { n.cuts.Set(a, b, c) }

// Traffic returns the counters of a host's line.
func (n *Net) Traffic(host int) Traffic { return n.hosts[host].traffic }

func (n *Net) cut(a, b *host) lastmile.Cut { return n.cuts.Between(a.group, b.group) }

// Send accepts a packet from a host, and keeps the slice. It ignores a packet that is not IPv4, or is addressed to no
// host. It models the sender's uplink, and Step continues from there.
func (n *Net) Send(now time.Time, from int, packet []byte) {
	dst, ok := destination(packet)
	to, known := n.byAddr[dst]
	if !ok || !known {
		return
	}

	a, b := n.hosts[from], n.hosts[to]
	a.traffic.PacketsOut++
	a.traffic.BytesOut += int64(len(packet))
	filtered := (a.noUDP || b.noUDP) && udp(packet) != nil
	if a.silent || b.silent || filtered || len(n.events) >= flightMax || !a.leave(now, packet) {
		a.traffic.Lost++
		return
	}

	// No packet crosses a partition. Under Drop a TCP sender gets a reset at once, which bypasses the queues.
	if c := n.cut(a, b); c != lastmile.Open {
		a.traffic.Lost++
		if reset := resetFor(packet); c == lastmile.Drop && reset != nil {
			n.at(event{at: now, to: from, from: to, packet: reset, stop: atHost})
		}
		return
	}

	// The packet takes up the uplink even if it is then lost, or the receiver accepts no inbound TCP connections.
	left, ok := a.gates.Up.Pass(now, len(packet))
	if !ok || a.noise.Loses(n.rng, a.line, b.line) || (b.line.NoInbound && opens(packet)) {
		a.traffic.Lost++
		return
	}

	e := event{at: left, from: from, to: to, packet: packet, stop: atExit}
	if exit, _ := n.shared.Between(a.line, b.line); exit != nil {
		n.at(e)
		return
	}
	n.travel(e)
}

// travel carries a packet that has left the sender's side to the receiver's. Jitter must not reorder the packets of a
// pair, so none arrives before the previous one.
func (n *Net) travel(e event) {
	e.at, e.stop = e.at.Add(n.delay(e.from, e.to)), atDownlink
	pair := [2]int{e.from, e.to}
	if last := n.order[pair]; e.at.Before(last) {
		e.at = last
	}
	n.order[pair] = e.at

	if _, entry := n.shared.Between(n.hosts[e.from].line, n.hosts[e.to].line); entry != nil {
		e.stop = atEntry
	}
	n.at(e)
}

func (n *Net) delay(from, to int) time.Duration {
	var d time.Duration
	if n.o.Latency != nil {
		d = n.o.Latency(from, to)
	}
	if j := n.hosts[from].line.Jitter + n.hosts[to].line.Jitter; j > 0 {
		d += time.Duration(n.rng.Int64N(int64(j)))
	}
	return d
}

// Next returns the time of the next event, which a Send may bring forward. ok is false if there is none.
func (n *Net) Next() (at time.Time, ok bool) {
	if len(n.events) == 0 {
		return time.Time{}, false
	}
	return n.events[0].at, true
}

// Step advances the network to now, and returns the packets that have reached their hosts, in order.
func (n *Net) Step(now time.Time) []Delivery {
	var out []Delivery
	for len(n.events) > 0 && !n.events[0].at.After(now) {
		e := heap.Pop(&n.events).(event)
		if e.stop != atHost {
			n.advance(e)
			continue
		}
		to := n.hosts[e.to]
		if !to.enter(now, e.packet) {
			n.hosts[e.from].traffic.Lost++
			continue
		}
		to.traffic.PacketsIn++
		to.traffic.BytesIn += int64(len(e.packet))
		out = append(out, Delivery{e.to, e.at, e.packet})
	}
	return out
}

// advance takes a packet through the gate that it has reached. A packet that was in flight when its path was cut is lost.
func (n *Net) advance(e event) {
	from, to := n.hosts[e.from], n.hosts[e.to]
	exit, entry := n.shared.Between(from.line, to.line)
	gates := [...]*lastmile.Gate{atExit: exit, atEntry: entry, atDownlink: &to.gates.Down}
	left, ok := gates[e.stop].Pass(e.at, len(e.packet))
	if !ok || from.silent || to.silent || n.cut(from, to) != lastmile.Open {
		from.traffic.Lost++
		return
	}

	e.at = left
	if e.stop == atExit {
		n.travel(e)
		return
	}
	e.stop++
	n.at(e)
}

func (n *Net) at(e event) {
	n.seq++
	e.seq = n.seq
	heap.Push(&n.events, e)
}

// stop is a place on a packet's way after the uplink.
type stop int

// The stops, in order.
const (
	atExit  stop = iota // of the sender's shared bottleneck
	atEntry             // of the receiver's
	atDownlink
	atHost
)

// event is a packet that reaches a stop.
type event struct {
	at       time.Time
	seq      uint64 // orders simultaneous events
	from, to int
	stop     stop
	packet   []byte
}

// queue is a heap of events, the next first.
type queue []event

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	if q[i].at.Equal(q[j].at) {
		return q[i].seq < q[j].seq
	}
	return q[i].at.Before(q[j].at)
}
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)   { *q = append(*q, x.(event)) }
func (q *queue) Pop() any {
	old := *q
	e := old[len(old)-1]
	old[len(old)-1] = event{}
	*q = old[:len(old)-1]
	return e
}
