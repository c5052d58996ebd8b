// Package exchangetest simulates networks of the exchange's state
// machine, package engine, in one event loop without goroutines, clocks or libp2p. It serves the engine's tests and
// testground's -floor machine. Faults of goroutines, streams and codecs need complete nodes.
//
// A Network moves bytes between Nodes over links with a rate, latency, jitter and loss, and has partitions, crashes
// and wrong clocks. A Node carries out its engine's actions as the driver in package exchange does. Computation
// takes no time. Read network.go first, then node.go.
//
// Invariant: the seed alone decides a run, because events are ordered by time and sequence number.
package exchangetest

import (
	"container/heap"
	"encoding/binary"
	"fmt"
	"hash"
	"math/rand/v2"
	"reflect"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/midstate"
)

// momentMax is how many events may happen before time must advance.
const momentMax = 2_000_000

// Network is a set of nodes in virtual time. Its settings may change between events.
type Network struct {
	// Latency is the one-way delay between two nodes. Default: half the mean of their lines' RTT.
	Latency func(a, b *Node) time.Duration
	// Unmeasured keeps round trip times from the engines when peers connect.
	Unmeasured bool
	// KeepAlive is how long a connection to a silent peer lasts. Default 30 s.
	KeepAlive time.Duration
	// SearchTime is how long a search takes to find the Providers of a block. Default 1 s.
	SearchTime time.Duration
	Providers  map[cid.Cid][]*Node
	// Hash is the multihash code of the blocks that Block makes. Default SHA-256.
	Hash uint64
	// CheckEvery is the number of a node's steps between checks of its invariants. Default 1; 0 is never.
	CheckEvery int
	// Trace, if set, receives every action with its node and time.
	Trace hash.Hash
	// OnError, if set, is called with the first error, which also ends Run.
	OnError func(error)

	Rand  *rand.Rand
	Nodes []*Node
	Tally Tally

	seed      uint64
	now       time.Duration
	queue     queue
	seq       uint64
	deadlines int // events in the queue that only check a Fetch
	err       error
	byID      map[peer.ID]*Node
	files     map[cid.Cid]*File
	states    map[cid.Cid][]midstate.State // of the leaves that were sliced
	blocks    uint64                       // made so far
	cut       *cut                         // nil while the network is whole
	record    []byte                       // a buffer for Trace
}

// Tally sums the activity of all nodes, across restarts.
type Tally struct {
	Events int64
	// Steps leaves out parts of messages, and alarms that were put off.
	Steps             int64
	Meetings          int64 // peers that came or went
	Channels          int64 // that were opened in the swarm protocol
	Delivered, Failed int64 // blocks
	Slices            int64 // that brought only new bytes
	Duplicates        int64 // blocks that arrived and were stored already
	BytesIn, DupBytes int64
	Waited            time.Duration // by each node, while any of its fetches had open wants
}

// New returns an empty network.
func New(seed uint64) *Network {
	return &Network{
		Latency:   func(a, b *Node) time.Duration { return (a.RTT + b.RTT) / 4 },
		KeepAlive: 30 * time.Second, SearchTime: time.Second, CheckEvery: 1,
		Providers: make(map[cid.Cid][]*Node), Rand: rand.New(rand.NewPCG(seed, 7)),
		seed: seed, byID: make(map[peer.ID]*Node), files: make(map[cid.Cid]*File), states: make(map[cid.Cid][]midstate.State),
	}
}

// Elapsed returns the virtual time since New.
func (w *Network) Elapsed() time.Duration { return w.now }

// Now returns the time on an accurate clock.
func (w *Network) Now() time.Time { return Clock{}.local(w.now) }

// After schedules f.
func (w *Network) After(d time.Duration, f func()) {
	w.seq++
	heap.Push(&w.queue, &event{w.now + max(d, 0), w.seq, f})
}

// Err returns the first error, with the seed and the time.
func (w *Network) Err() error { return w.err }

func (w *Network) failf(format string, args ...any) {
	if w.err != nil {
		return
	}
	w.err = fmt.Errorf("seed %d, at %v: %w", w.seed, w.now, fmt.Errorf(format, args...))
	if w.OnError != nil {
		w.OnError(w.err)
	}
}

// Run lets time pass until done, for at most d, and reports whether done ended it. done may be nil.
func (w *Network) Run(d time.Duration, done func() bool) bool {
	end, moment := w.now+d, 0
	for w.err == nil {
		if done != nil && done() {
			return true
		}
		if len(w.queue) == 0 || w.queue[0].at > end {
			w.now = end
			break
		}
		e := heap.Pop(&w.queue).(*event)
		moment++
		if e.at > w.now {
			moment = 0
		} else if moment > momentMax {
			w.failf("%d events, and no time has passed", moment)
		}
		w.now = e.at
		w.Tally.Events++
		e.do()
	}
	return false
}

// Settle checks that the network falls silent within d, as it must once nothing is wanted, and that
// all invariants hold.
func (w *Network) Settle(d time.Duration) error {
	if !w.Run(d, func() bool { return len(w.queue) == w.deadlines }) {
		w.failf("no block is wanted, but after %v %d events are still pending", d, len(w.queue)-w.deadlines)
	}
	for _, n := range w.Nodes {
		if n.Running() {
			n.check(nil)
		}
	}
	return w.err
}

type event struct {
	at  time.Duration
	seq uint64
	do  func()
}

// queue is a heap of events.
type queue []*event

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	if q[i].at != q[j].at {
		return q[i].at < q[j].at
	}
	return q[i].seq < q[j].seq
}
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)   { *q = append(*q, x.(*event)) }
func (q *queue) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	(*q)[last], *q = nil, (*q)[:last]
	return e
}

func (w *Network) trace(n *Node, action any) {
	if w.Trace != nil {
		w.record = binary.AppendUvarint(binary.AppendUvarint(w.record[:0], uint64(w.now)), uint64(n.Number))
		w.record = encode(w.record, reflect.ValueOf(&action).Elem())
		w.Trace.Write(w.record)
	}
}

// encode appends a value's contents, except the bytes of blocks, for which their CIDs stand. Package fmt would
// spend most of a run on the text forms of CIDs and peer IDs.
func encode(buf []byte, v reflect.Value) []byte {
	switch kind := v.Kind(); {
	case v.CanInt():
		return binary.AppendVarint(buf, v.Int())
	case v.CanUint():
		return binary.AppendUvarint(buf, v.Uint())
	case !v.IsValid(), kind != reflect.Struct && v.IsZero():
		return append(buf, 0)
	case kind == reflect.String:
		return append(binary.AppendUvarint(buf, uint64(v.Len())), v.String()...)
	case kind == reflect.Interface:
		return encode(append(buf, v.Elem().Type().String()...), v.Elem())
	case kind == reflect.Struct:
		for i := range v.NumField() {
			buf = encode(buf, v.Field(i))
		}
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			buf = encode(buf, v.Index(i))
		}
	}
	return append(buf, 1)
}
