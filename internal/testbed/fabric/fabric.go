// Package fabric is an in-memory network for libp2p hosts, with uplinks,
// downlinks, latency, jitter, loss, partitions and silent crashes. It is a stream-level libp2p transport, so a thousand
// hosts fit into one process. In a synctest bubble its time is virtual.
//
// It models TCP: a connection's bytes arrive in order, and connections share an uplink fairly. By default
// a sender is ideal (ideal.go): its data in flight is the bandwidth-delay product, and a loss costs only a
// round trip. With Options.Congestion it pays for slow start and loss (congested.go). Streams write frames,
// which travel in segments. Read path.go first, which follows a segment.
// For real packets, use package quicnet.
//
// Invariant: events happen one at a time, ordered by (time, sequence number), so the network's
// behaviour follows from its seed and the timing of the hosts' calls.
package fabric

import (
	"crypto/sha256"
	"hash"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
)

// Options of a fabric. The zero value is a network without delay.
type Options struct {
	// Latency returns a packet's one-way delay from a to b. Nil means no delay.
	Latency func(a, b netip.Addr) time.Duration

	// KeepAlive is how long an end of a connection takes to notice that the path is dead. Default 30 s.
	KeepAlive time.Duration

	// Seed determines jitter and loss.
	Seed uint64

	// Congestion gives each connection a congestion window, which follows CUBIC or BBR. Without it, queues and
	// policers only limit the rate, losses come singly, and connections share an uplink by writes instead of bytes.
	Congestion bool

	// Strict has streams, closes and dials behave as go-libp2p's do over TCP and yamux, which behaviour_test.go checks.
	// Without it they are more forgiving: a stream takes 4 MiB that nobody reads, only a call that waits has a deadline,
	// and handshakes ask no gater.
	Strict bool

	// HolePunching lets a dial in through Line.NoInbound if the peer there has dialled the other too, and libp2p marks
	// both dials as a simultaneous connect.
	HolePunching bool

	// Tap, if not nil, is called for each end of a new stream.
	Tap func(StreamEnd) Tap
}

// Fabric is a network. Make it, and all hosts on it, in one bubble, or in none.
type Fabric struct {
	o     Options
	began time.Time
	wake  chan struct{}
	done  chan struct{}
	over  chan struct{}

	mu     sync.Mutex // guards all of the network: NICs, connections, streams
	events events
	seq    uint64
	conns  uint64 // made so far
	rng    *rand.Rand
	nics   map[netip.Addr]*NIC
	cuts   Cuts
	shared lastmile.Bottlenecks
	closed bool
	trace  hash.Hash
}

// New makes a network. Close it after its hosts.
func New(o Options) *Fabric {
	if o.Latency == nil {
		o.Latency = func(a, b netip.Addr) time.Duration { return 0 }
	}
	if o.KeepAlive == 0 {
		o.KeepAlive = 30 * time.Second
	}
	f := &Fabric{
		o: o, began: time.Now(), wake: make(chan struct{}, 1), done: make(chan struct{}), over: make(chan struct{}),
		rng:  rand.New(rand.NewPCG(o.Seed, 0)),
		nics: make(map[netip.Addr]*NIC), cuts: make(Cuts),
		trace: sha256.New(),
	}
	go f.run()
	return f
}

// Close stops the network. No further events run.
func (f *Fabric) Close() {
	f.mu.Lock()
	if f.closed {
		f.mu.Unlock()
		return
	}
	f.closed = true
	f.mu.Unlock()
	close(f.done)
	<-f.over
}

// at schedules do for time t, when it is called with mu held. The caller holds mu.
func (f *Fabric) at(t time.Time, do func(now time.Time)) {
	f.seq++
	f.events.push(event{at: t.Sub(f.began), seq: f.seq, do: do})
	if f.events[0].seq == f.seq {
		f.look()
	}
}

// run executes the events as they become due.
//
// It never resets a timer: when a reset timer fires, a synctest bubble scans all its timers, and every connection has
// some. For an earlier event, run starts an additional timer.
func (f *Fabric) run() {
	defer close(f.over)
	var alarms []time.Time // pending timers, the earliest last
	for {
		next, any := f.catchUp()
		now := time.Now()
		for len(alarms) > 0 && !alarms[len(alarms)-1].After(now) {
			alarms = alarms[:len(alarms)-1]
		}
		if any && (len(alarms) == 0 || next.Before(alarms[len(alarms)-1])) {
			alarms = append(alarms, next)
			time.AfterFunc(next.Sub(now), f.look)
		}
		select {
		case <-f.wake:
		case <-f.done:
			return
		}
	}
}

// look wakes run to check for due events.
func (f *Fabric) look() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// catchUp executes the due events, and returns the time of the next one, if there is any.
func (f *Fabric) catchUp() (next time.Time, any bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	for age := now.Sub(f.began); len(f.events) > 0 && f.events[0].at <= age; {
		f.events.pop().do(now)
	}

	// Those events have asked for another look at the ones that they scheduled, which the result already covers.
	select {
	case <-f.wake:
	default:
	}
	if len(f.events) == 0 {
		return next, false
	}
	return f.began.Add(f.events[0].at), true
}

// delay draws the travel time of a packet from a to b: latency plus jitter.
func (f *Fabric) delay(a, b *NIC) time.Duration {
	d := f.o.Latency(a.addr, b.addr)
	if j := a.line.Jitter + b.line.Jitter; j > 0 {
		d += time.Duration(f.rng.Int64N(int64(j)))
	}
	return d
}
