// Package fabric (inner: do not import it, use testground/lab) is an in-memory network for libp2p hosts, with uplinks,
// downlinks, latency, jitter, loss, partitions and silent crashes. It is a stream-level libp2p transport, so a thousand
// hosts fit into one process. In a synctest bubble its time is virtual.
//
// It models TCP with good congestion control: a connection's bytes arrive in order, a loss costs a
// round trip (heavy loss more), connections share an uplink fairly, and data in flight is bounded by the
// bandwidth-delay product. For slow start and router queues, use package quicnet.
//
// Invariant: events happen one at a time, ordered by (time, sequence number), so the network's
// behaviour follows from its seed and the timing of the hosts' calls.
package fabric

import (
	"crypto/sha256"
	"hash"
	"io"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"
)

// Options of a fabric. The zero value is a network without delay.
type Options struct {
	// Latency is how long a packet takes from a to b, one way. Nil: no time.
	Latency func(a, b netip.Addr) time.Duration

	// KeepAlive is how long an end of a connection takes to notice that nothing
	// gets through any more. Default 30 s.
	KeepAlive time.Duration

	// Seed decides jitter and loss.
	Seed uint64

	// Tap, if not nil, returns where to write what one end of a new stream sends, as it
	// is sent. The writer must return at once and not call back.
	Tap func() io.Writer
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

// Close ends the network: nothing moves any more.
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

// at has do called at a time, with mu held. The caller holds mu.
func (f *Fabric) at(t time.Time, do func(now time.Time)) {
	f.seq++
	f.events.push(event{at: t.Sub(f.began), seq: f.seq, do: do})
	if f.events[0].seq == f.seq {
		f.look()
	}
}

// run lets things happen when their time has come.
//
// An alarm is never moved: for one that is, a bubble looks through all its timers when
// it rings, and there are some for every connection. An earlier one is set beside it.
func (f *Fabric) run() {
	defer close(f.over)
	var alarms []time.Time // that have not rung, the earliest last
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

// look has run look at what is due.
func (f *Fabric) look() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// catchUp does what is due and returns when the next thing will be.
func (f *Fabric) catchUp() (next time.Time, any bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	for age := now.Sub(f.began); len(f.events) > 0; {
		if f.events[0].at > age {
			return f.began.Add(f.events[0].at), true
		}
		f.events.pop().do(now)
	}
	return next, false
}

// delay is how long a packet from a to b is on its way.
func (f *Fabric) delay(a, b *NIC) time.Duration {
	d := f.o.Latency(a.addr, b.addr)
	if j := a.line.Jitter + b.line.Jitter; j > 0 {
		d += time.Duration(f.rng.Int64N(int64(j)))
	}
	return d
}
