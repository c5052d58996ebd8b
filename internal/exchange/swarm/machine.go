// Package swarm is the state machine of the swarm protocol. It decides which of
// a DAG's numbered leaves to request from which peer (rarest first), and which to announce. internal/exchange/swap does the same
// for blocks requested by CID.
//
// It has no I/O, clock or goroutine: a driver feeds it events, with verified blocks, and runs its
// actions. internal/exchange/frame encodes the frames, and docs/protocols/swarm.md specifies them. Read event.go
// first, then open.go and choose.go for fetching, and accept.go and serve.go for serving.
//
// The life of a leaf:
//
//	needed → asked of one peer, with a deadline → delivered → held → announced
//	   ↑         │ miss, silence, the channel ends; or reassigned to a faster peer
//	   └─────────┘
//
// The next request continues the bytes that have arrived (resume.go). silence.go and crawl.go handle late peers.
// In a crowd a leaf is pulled in slices instead, which are passed on before it is complete (pull.go).
//
// A DAG is in one of three states:
//
//	                         the store has all nodes
//	Fetch, Open → Loading ───────────────────────────→ Known
//	                │ ↑
//	 one is missing │ │ a peer has sent the nodes, or the missing one was stored
//	                ↓ │
//	               Asked
//
// The verdict of its fetch tells the driver whether to ask for blocks by CID instead:
//
//	Pending → Unknown ⇄ Reloading        and from each to Known, with the DAG
//
// A peer and a DAG share a link, with a channel in each direction. Either can close at any time:
//
//	theirs  Closed → Opening → (Deferred, while the DAG is Asked) → Open
//	mine    Closed → Opening → Open
//	        its nodes: Unasked, or Asked → (Deferred)
//	        its peer:  Unheard → (Seeks) → Knows
//
// The states of a peer that we ask are in internal/exchange/source, and those of a reply
// in internal/exchange/upload.
//
// Invariants (Machine.Invariants checks them):
//  1. A leaf is asked of at most one peer, unless one has let its deadline pass.
//  2. Every peer with open requests has a running deadline.
//  3. Requests to a peer fit its window and its allowance, except for a few leaves.
//  4. No leaf is announced that the store does not hold, and no tail that is not verified.
//  5. Every leaf that a peer asks for gets one final answer: a block, a last slice or a miss.
//  6. Per-peer state is bounded, and freed when it disconnects.
//  7. The states of channels and of the verdict agree with that of their DAG.
//  8. Our channels go only to peers that a session of the fetch permits.
//
// Sources: Legout, Urvoy-Keller and Michiardi, "Rarest first and choke algorithms are
// enough" (IMC 2006); BEP 3 and BEP 16 of BitTorrent.
package swarm

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// Options tunes a Machine. The zero value works.
type Options struct {
	// Seed determines all random choices.
	Seed uint64
	// Uploads schedules the uplink, which both machines share. Default: a scheduler of its own.
	Uploads *upload.Scheduler
	// Path estimates the path from a peer. Default: nothing is known of it.
	Path func(peer.ID) source.Path
	// Appetite bounds the requests to peers that are not near. Default: no limit.
	Appetite *flow.Appetite
	// MayServe reports whether a peer may have a block; if not, the block counts as absent. Default: all may.
	MayServe func(peer.ID, cid.Cid) bool
	// Outsider reports whether only a session's own restriction can permit asking a peer. Default: no peer is one.
	Outsider func(peer.ID) bool
	// Clearance says whether a fetch that is not secret may name a root or a stop to a peer. Default: all peers are trusted.
	Clearance func(peer.ID, cid.Cid) machine.Clearance
}

// Stats holds the machine's counters. The first three are current values, the others totals.
type Stats struct {
	Peers     int   `json:"peers"`
	DAGs      int   `json:"dags"`
	Fetches   int   `json:"fetches"`
	LeavesIn  int64 `json:"leaves_in"`
	BytesIn   int64 `json:"bytes_in"`
	LeavesOut int64 `json:"leaves_out"`
	BytesOut  int64 `json:"bytes_out"`
	DupLeaves int64 `json:"dup_leaves"`
	DupBytes  int64 `json:"dup_bytes"`
}

// Machine is the state of all swarms that a peer is in. It is not safe for concurrent use.
type Machine struct {
	o   Options
	rng *rand.Rand
	now time.Time
	out []Action

	peers     map[peer.ID]*remote
	order     []*remote // oldest first: maps have no order that a seed could fix
	dags      map[Key]*dag
	fetches   map[uint64]*dag
	dirtyDAGs []*dag // to fill before the Step ends
	outboxes  machine.Outboxes
	alarms    alarm.Alarms
	bannedAt  time.Time // when a peer was last banned; see trial.go
	turns     uint64    // leaves that were asked for, ever
	seq       uint64
	uploads   *upload.Scheduler
	prober    prober
	parts     partial.Set
	tails     int // of all fetches
	stats     Stats
}

// New returns a machine without peers.
func New(o Options) *Machine {
	if o.Uploads == nil {
		o.Uploads = upload.New(upload.Options{})
	}
	o.Appetite = cmp.Or(o.Appetite, new(flow.Appetite))
	m := &Machine{
		o:       o,
		rng:     rand.New(rand.NewPCG(o.Seed, 0x5a0a2)),
		peers:   make(map[peer.ID]*remote),
		dags:    make(map[Key]*dag),
		fetches: make(map[uint64]*dag),
		uploads: o.Uploads,
	}
	m.uploads.Attach(upload.Swarm, &m.alarms)
	m.prober.next.Fire = m.ping
	m.parts.Awaited = m.awaitsPart
	return m
}

// Next returns when Step must be called with Wake, unless another event comes first; zero for never.
func (m *Machine) Next() time.Time { return m.alarms.Next() }

// Stats returns the counts.
func (m *Machine) Stats() Stats {
	s := m.stats
	s.Peers, s.DAGs, s.Fetches = len(m.peers), len(m.dags), len(m.fetches)
	return s
}

// Step takes an event and returns the resulting actions, which are valid until the next Step. now never goes backwards.
func (m *Machine) Step(now time.Time, e Event) []Action {
	m.now = now
	m.uploads.Advance(now)
	clear(m.out)
	m.out = m.out[:0]
	m.alarms.Ring(now)
	e.apply(m)
	for len(m.dirtyDAGs) > 0 {
		d := slices.MinFunc(m.dirtyDAGs, sooner)
		m.dirtyDAGs = slices.DeleteFunc(m.dirtyDAGs, func(o *dag) bool { return o == d })
		d.dirty = false
		m.fill(d)
	}
	m.uploads.Run(upload.Swarm)
	m.outboxes.Flush()
	return m.out
}

func (m *Machine) do(a Action) { m.out = append(m.out, a) }

// nextSeq returns a number larger than all before it.
func (m *Machine) nextSeq() uint64 {
	m.seq++
	return m.seq
}

// sooner orders DAGs that compete for a peer: those being read first, then in turn.
func sooner(a, b *dag) int {
	return cmp.Or(trueFirst(a.fetch.isRead(), b.fetch.isRead()), cmp.Compare(a.turn, b.turn))
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// touchLinks touches every DAG of a peer that has room again.
func (m *Machine) touchLinks(r *remote) {
	for _, l := range r.links {
		m.touch(l.d)
	}
}

// touch schedules a fill of the DAG before the Step ends.
func (m *Machine) touch(d *dag) {
	if d.fetch != nil && !d.dirty {
		d.dirty = true
		m.dirtyDAGs = append(m.dirtyDAGs, d)
	}
}

// Dropped is the Event of blocks that were delivered, and that the store has refused.
type Dropped struct{ Cids []cid.Cid }

// apply acknowledges the leaves to the peers that have them, without offering them to any peer: a sender counts a
// reply against its uplink until it is acknowledged.
func (e Dropped) apply(m *Machine) {
	for _, d := range m.inOrder() {
		if d.state != dagKnown || d.fetch == nil {
			continue
		}

		var dropped []int
		for _, c := range e.Cids {
			if i, ok := d.number[c]; ok {
				dropped = append(dropped, i)
				d.fetch.dropped[i] = true
				m.closeTail(d, i)
			}
		}
		for _, l := range d.links {
			m.acknowledgeDropped(l, slices.DeleteFunc(slices.Clone(dropped), func(i int) bool { return !l.has.has(i) }))
		}
	}
}

// acknowledgeDropped says that leaves have arrived, but not that they are here: a seed would tell its user that it may
// leave. For a bitswap peer, a Got only ends the wants.
func (m *Machine) acknowledgeDropped(l *link, dropped []int) {
	switch {
	case l.r.bitswap:
		m.acknowledge(l, rangesOf(dropped))
	case l.mine.state == channelOpen:
		for _, i := range dropped {
			m.acknowledgeTail(l, i, block.SizeMax)
		}
	}
}
