// Package link models the path of packets between hosts: a queue before each uplink and downlink,
// latency by pair, jitter, loss, partitions and silent hosts.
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

	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
	"github.com/p2pnode/p2pnode/testground/fabric"
)

const (
	// DefaultQueue is how long a packet may wait for a busy line.
	DefaultQueue = 100 * time.Millisecond

	// queueMin is the least capacity of a queue in bytes, however slow its line is. With less, TCP cannot gain speed.
	queueMin = 16 * 1500

	// flightMax bounds the packets in flight in the whole network, since a line without a rate has no queue limit.
	flightMax = 1 << 16
)

// Options apply to all hosts. The zero value is a network without latency.
type Options struct {
	// Latency is how long a packet takes between two hosts, one way. Nil: none.
	Latency func(from, to int) time.Duration
	// Queue is how long a packet may wait before an uplink or downlink. 0: DefaultQueue.
	Queue time.Duration
	// Seed decides jitter and loss.
	Seed uint64
	// Burst is how many consecutive packets a lossy line loses at a time; the loss rate stays the same. 0: one.
	Burst int
	// Bucket gives each line a policer instead of a queue: so many bytes pass at once, and what exceeds its rate is
	// dropped. 0: a queue.
	Bucket int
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
	cuts   fabric.Cuts
	order  map[[2]int]time.Time // of the last arrival, by pair
	events queue
	seq    uint64
}

type host struct {
	addr             netip.Addr
	line             fabric.Line
	group            int
	silent           bool
	upFree, downFree time.Time // when each queue will be empty
	traffic          Traffic
	burst            int          // packets still to lose in the current burst
	routers          []*nat.Table // between the host and its line, the nearest first
}

// New makes a network without hosts.
func New(o Options) *Net {
	if o.Queue == 0 {
		o.Queue = DefaultQueue
	}
	return &Net{
		o: o, rng: rand.New(rand.NewPCG(o.Seed, 2)),
		byAddr: make(map[netip.Addr]int), cuts: make(fabric.Cuts), order: make(map[[2]int]time.Time),
	}
}

// Add adds a host with an IPv4 address and a perfect line, and returns its number.
func (n *Net) Add(addr netip.Addr) int {
	n.hosts = append(n.hosts, &host{addr: addr})
	n.byAddr[addr] = len(n.hosts) - 1
	return len(n.hosts) - 1
}

// SetLine changes a host's line from now on.
func (n *Net) SetLine(host int, l fabric.Line) { n.hosts[host].line = l }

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

// SetCut separates the groups a and b, or joins them again. Hold drops the packets between them, so that TCP keeps
// retransmitting. Drop does so too, and answers TCP with a reset.
func (n *Net) SetCut(a, b int, c fabric.Cut) { n.cuts.Set(a, b, c) }

// Traffic returns the counters of a host's line.
func (n *Net) Traffic(host int) Traffic { return n.hosts[host].traffic }

func (n *Net) cut(a, b *host) fabric.Cut { return n.cuts.Between(a.group, b.group) }

// Send accepts a packet from a host, and keeps the slice. It ignores a packet that is not IPv4, or is addressed to no
// host. It models the path up to the receiver's downlink, and Step continues from there.
func (n *Net) Send(now time.Time, from int, packet []byte) {
	dst, ok := destination(packet)
	to, known := n.byAddr[dst]
	if !ok || !known {
		return
	}

	a, b := n.hosts[from], n.hosts[to]
	a.traffic.PacketsOut++
	a.traffic.BytesOut += int64(len(packet))
	if a.silent || b.silent || len(n.events) >= flightMax || !a.leave(now, packet) {
		a.traffic.Lost++
		return
	}

	// No packet crosses a partition. Under Drop a TCP sender gets a reset at once, which bypasses the queues.
	if c := n.cut(a, b); c != fabric.Open {
		a.traffic.Lost++
		if reset := resetFor(packet); c == fabric.Drop && reset != nil {
			n.at(event{at: now, to: from, from: to, packet: reset, last: true})
		}
		return
	}

	// The packet takes up the uplink even if it is then lost, or the receiver accepts no inbound TCP connections.
	left, ok := n.wait(&a.upFree, now, len(packet), a.line.Up)
	if !ok || n.lost(a, b) || (b.line.NoInbound && opens(packet)) {
		a.traffic.Lost++
		return
	}

	// Jitter must not reorder the packets of a pair, so none arrives before the previous one.
	arrival := left.Add(n.delay(from, to))
	pair := [2]int{from, to}
	if last := n.order[pair]; arrival.Before(last) {
		arrival = last
	}
	n.order[pair] = arrival
	n.at(event{at: arrival, from: from, to: to, packet: packet})
}

// wait queues size bytes for a line with a rate of bits per second, and returns when they will have left it. ok is
// false if the queue is full.
func (n *Net) wait(free *time.Time, now time.Time, size, bits int) (left time.Time, ok bool) {
	if bits == 0 {
		return now, true
	}
	start := now
	if free.After(now) {
		start = *free
	}
	polices := n.o.Bucket > 0
	most := max(n.o.Queue, airtime(queueMin, bits))
	if polices {
		most = airtime(n.o.Bucket-size, bits)
	}
	if start.Sub(now) > most {
		return time.Time{}, false
	}
	*free = start.Add(airtime(size, bits))
	if polices {
		return now, true
	}
	return *free, true
}

// airtime returns the time to transmit size bytes at a rate of bits per second.
func airtime(size, bits int) time.Duration {
	return time.Duration(float64(size) * 8 / float64(bits) * float64(time.Second))
}

func (n *Net) lost(a, b *host) bool {
	p := a.line.LossTo(b.line)
	if burst := max(1, n.o.Burst); p > 0 && a.burst == 0 && n.rng.Float64() < p/float64(burst) {
		a.burst = burst
	}
	lost := a.burst > 0
	a.burst = max(0, a.burst-1)
	return lost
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
		if !e.last {
			n.arrive(e)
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

// arrive queues a packet for the receiver's downlink. A packet that was in flight when its path was cut is lost.
func (n *Net) arrive(e event) {
	from, to := n.hosts[e.from], n.hosts[e.to]
	left, ok := n.wait(&to.downFree, e.at, len(e.packet), to.line.Down)
	if !ok || from.silent || to.silent || n.cut(from, to) != fabric.Open {
		from.traffic.Lost++
		return
	}
	e.at, e.last = left, true
	n.at(e)
}

func (n *Net) at(e event) {
	n.seq++
	e.seq = n.seq
	heap.Push(&n.events, e)
}

// event is a packet that reaches a downlink or, if last, a host.
type event struct {
	at       time.Time
	seq      uint64 // orders simultaneous events
	from, to int
	last     bool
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
