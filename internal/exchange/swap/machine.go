// Package swap is the state machine of bitswap: it fetches and serves blocks by
// CID, keeps wantlists and searches for providers. It has no I/O, clock or goroutine: a driver feeds it events and runs
// its actions. The wire format is in internal/exchange/wire. Read event.go first, then want.go for fetching and ledger.go for
// serving.
//
// A want is in one of three states:
//
//	           a peer has capacity
//	Ready ←───────────────────→ Assigned ──→ delivered
//	  │    DONT_HAVE, silence,     ↑
//	  │    disconnect              │ a peer is found, or fails us
//	  │                            ↓
//	  └──────────────────────→ Searching ──→ failed
//	     no known peer has it
//
// Its state at one peer:
//
//	openHave ──→ saidHave ──→ openBlock ←── provider
//	    └──→ saidDont, silent ←──┘
//
// A want that a peer has sent us is forgotten once it is answered or cancelled:
//
//	Waiting ──→ Looking ──→ Queued ──→ answered
//	               ├──→ Kept ─↑         ↑       Kept and Told wait for the store to get the block
//	               └──→ Told ─┴─────────┘
//
// The states of a peer that we ask are in internal/exchange/source, and those of a peer that we
// serve in internal/exchange/upload.
//
// Invariants (see Machine.Invariants):
//  1. A want is assigned to at most one peer.
//  2. Every peer with open requests has a running deadline.
//  3. Requests to a peer fit its window: bytes, and entriesMax entries.
//     Bytes that are probably lost do not count.
//  4. Nothing is announced that the store does not hold.
//  5. Every want received gets one answer, is kept, or was cancelled.
//  6. A HAVE is dated evidence: a failed delivery erases it and costs credit.
//  7. Per-peer state is bounded, and freed when it disconnects.
//  8. A want is revealed only to peers that one of its sessions permits.
//  9. A want that has ended is cancelled at every connected peer that keeps it.
//
// Sources: the bitswap specification; anacrolix/torrent (rate-based windows,
// stealing instead of endgame).
package swap

import (
	"cmp"
	"math/rand/v2"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// Options tunes a Machine. The zero value works.
type Options struct {
	// Seed determines the jitter of backoffs. Two machines with the same seed and events return the same actions.
	Seed uint64
	// Search enables Find actions. Without it, only connected peers are asked.
	Search bool
	// Uploads schedules the uplink, which both machines share. Default: a scheduler of its own.
	Uploads *upload.Scheduler
	// Shared finds a block among the leaves that the swarm machine serves. Default: there are none.
	Shared func(cid.Cid) (upload.Leaf, bool)
	// Covers reports whether the swarm machine gets a session's block from a peer, which is then not asked for it
	// here. Default: it gets none.
	Covers func(session uint64, p peer.ID, c cid.Cid) bool
	// Path estimates the path from a peer. Default: nothing is known of it.
	Path func(peer.ID) source.Path
	// Appetite bounds the requests to peers that are not near. Default: no limit.
	Appetite *flow.Appetite
	// MayServe reports whether a peer may have a block; if not, the block counts as absent. Default: all may.
	MayServe func(peer.ID, cid.Cid) bool
	// Outsider reports whether only a session's own restriction can permit asking a peer. Default: no peer is one.
	Outsider func(peer.ID) bool
	// Clearance says whether a session that is not secret may name a block to a peer. Default: all peers are trusted.
	Clearance func(peer.ID, cid.Cid) machine.Clearance
}

// Stats holds the machine's counters. The first three are current values, the others totals.
type Stats struct {
	Peers     int   `json:"peers"`
	Sessions  int   `json:"sessions"`
	Wants     int   `json:"wants"`
	BlocksIn  int64 `json:"blocks_in"`
	BytesIn   int64 `json:"bytes_in"`
	BlocksOut int64 `json:"blocks_out"`
	BytesOut  int64 `json:"bytes_out"`
	DupBlocks int64 `json:"dup_blocks"` // received again, or too late
	DupBytes  int64 `json:"dup_bytes"`
	JunkBytes int64 `json:"junk_bytes"` // received and never asked for
	WantsIn   int64 `json:"wants_in"`   // entries, cancels not counted
	WantsOut  int64 `json:"wants_out"`
	Failed    int64 `json:"failed"` // wants given up
}

// Machine is the state of the exchange. It is not safe for concurrent use.
type Machine struct {
	o   Options
	rng *rand.Rand
	now time.Time
	out []Action

	peers      map[peer.ID]*remote
	order      []*remote // peers, oldest first: maps have no order that a seed could fix
	wants      map[cid.Cid]*want
	sessions   map[uint64]*session
	dirty      []*session // to fill before the Step ends
	outboxes   machine.Outboxes
	dials      map[peer.ID]*waiters
	lookups    map[cid.Cid]*waiters
	ended      recent // wants that have ended, whose blocks may still arrive
	unanswered recent // those that a peer had not answered yet; kept apart, as a fast fetch soon overflows ended
	alarms     alarm.Alarms
	seq        uint64
	stats      Stats

	// Serving.
	inWants     map[string][]*inWant // by inWantKey, oldest first
	inWantCount int                  // wants of all peers
	looking     map[peer.ID]bool     // a Look is under way; it may outlive the connection
	catalog     catalog
	uploads     *upload.Scheduler
	serves      uint64 // Serve actions so far
}

// New returns a machine without peers.
func New(o Options) *Machine {
	if o.Uploads == nil {
		o.Uploads = upload.New(upload.Options{})
	}
	if o.Shared == nil {
		o.Shared = func(cid.Cid) (upload.Leaf, bool) { return upload.Leaf{}, false }
	}
	o.Appetite = cmp.Or(o.Appetite, new(flow.Appetite))
	m := &Machine{
		o:          o,
		rng:        rand.New(rand.NewPCG(o.Seed, 0x5ca1ab1e)),
		peers:      make(map[peer.ID]*remote),
		wants:      make(map[cid.Cid]*want),
		sessions:   make(map[uint64]*session),
		dials:      make(map[peer.ID]*waiters),
		lookups:    make(map[cid.Cid]*waiters),
		inWants:    make(map[string][]*inWant),
		looking:    make(map[peer.ID]bool),
		catalog:    catalog{numbers: make(map[cid.Cid]int)},
		ended:      newRecent(),
		unanswered: newRecent(),
		uploads:    o.Uploads,
	}
	m.uploads.Attach(upload.Bitswap, &m.alarms)
	return m
}

// Next returns when Step must be called with Wake, unless another event comes first; zero for never.
func (m *Machine) Next() time.Time { return m.alarms.Next() }

// Wants reports whether a session waits for the block.
func (m *Machine) Wants(c cid.Cid) bool { return m.wants[c] != nil }

// Stats returns the counts.
func (m *Machine) Stats() Stats {
	s := m.stats
	s.Peers, s.Sessions, s.Wants = len(m.peers), len(m.sessions), len(m.wants)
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
	for len(m.dirty) > 0 {
		s := m.dirty[0]
		m.dirty = m.dirty[1:]
		s.dirty = false
		m.fill(s)
	}
	m.uploads.Run(upload.Bitswap)
	m.outboxes.Flush()
	return m.out
}

func (m *Machine) do(a Action) { m.out = append(m.out, a) }

// touch schedules a fill of the session before the Step ends.
func (m *Machine) touch(s *session) {
	if !s.dirty {
		s.dirty = true
		m.dirty = append(m.dirty, s)
	}
}

// touchSessions touches every session of a peer that has room again.
func (m *Machine) touchSessions(r *remote) {
	for _, s := range r.memberOf {
		m.touch(s)
	}
}
