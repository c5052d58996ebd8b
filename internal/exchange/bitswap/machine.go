// Package bitswap is the wire state of bitswap. It keeps our wantlist at each peer, which carries the requests of package
// fetch, and reports the answers there. It keeps each peer's wantlist too, and queues the blocks in package upload. It
// chooses no peer and no block.
//
// It has no I/O, clock or goroutine. The wire format is in internal/exchange/wire. Read event.go first, then wantlist.go
// for fetching and ledger.go for serving.
//
// A want that a peer has sent us is forgotten once it is answered or cancelled:
//
//	Waiting ──→ Looking ──→ Queued ──→ answered
//	               ├──→ Kept ─↑         ↑       Kept and Told wait for the store to get the block
//	               └──→ Told ─┴─────────┘
//
// Invariants (see Machine.Invariants):
//  1. An entry of ours that nobody needs any more is cancelled at every connected peer that keeps it.
//  2. Nothing is announced that the store does not hold.
//  3. Every want received gets one answer, is kept, or was cancelled.
//  4. Per-peer state is bounded, and freed when it disconnects.
package bitswap

import (
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// Options connects a Machine.
type Options struct {
	Downloads *fetch.Scheduler
	Uploads   *upload.Scheduler
	// Shared finds a block among the leaves that are served to a swarm, so that its copies count once.
	Shared func(cid.Cid) (upload.Leaf, bool)
	// MayServe reports whether a peer may have a block; if not, the block counts as absent. Default: all may.
	MayServe func(peer.ID, cid.Cid) bool
}

// Stats holds the protocol's counters. The first three are current values, the others totals.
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

// Machine is the state of bitswap with all peers. It is not safe for concurrent use.
type Machine struct {
	*machine.Core
	o Options

	peers      map[peer.ID]*remote
	order      []*remote // peers, oldest first: maps have no order that a seed could fix
	unanswered recent    // entries that have ended, and whose blocks may still arrive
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
func New(core *machine.Core, o Options) *Machine {
	return &Machine{
		Core:       core,
		o:          o,
		peers:      make(map[peer.ID]*remote),
		inWants:    make(map[string][]*inWant),
		looking:    make(map[peer.ID]bool),
		catalog:    catalog{numbers: make(map[cid.Cid]int)},
		unanswered: newRecent(),
		uploads:    o.Uploads,
	}
}

// Handle takes an event.
func (m *Machine) Handle(e Event) { e.apply(m) }

// Stats returns the counts.
func (m *Machine) Stats() Stats {
	s, downloads := m.stats, m.o.Downloads.Stats()
	s.Peers, s.Sessions, s.Wants, s.Failed = len(m.peers), downloads.Sessions, downloads.Wants, downloads.Failed
	return s
}
