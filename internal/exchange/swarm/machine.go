// Package swarm is the wire state of the swarm protocol. It numbers the leaves of DAGs, and keeps the channels in both
// directions. It carries the requests of package fetch, and reports the answers there. It queues the requests of peers
// in package upload, and announces what the store has. It chooses no peer and no leaf.
//
// It has no I/O, clock or goroutine. internal/exchange/frame encodes the frames, and docs/protocols/swarm.md specifies
// them. Read event.go first, then client.go for fetching, and accept.go and serve.go for serving.
//
// A DAG is in one of four states:
//
//	a peer's Open → Waiting ─┐       the store has all nodes
//	     a download ────→ Loading ───────────────────────────→ Known
//	                        │ ↑
//	         one is missing │ │ a peer has sent the nodes, or the missing one was stored
//	                        ↓ │
//	                       Asked
//
// A peer and a DAG share a link, with a channel in each direction. Either can close at any time:
//
//	theirs  Closed → Opening → (Deferred, while the DAG is Asked) → Open
//	mine    Closed → Opening → Open
//
// Invariants (Machine.Invariants checks 3 and 4, and the tests' peers the others):
//  1. No leaf is announced that the store does not hold, and no tail that is not verified.
//  2. Every leaf that a peer asks for gets one final answer: a block, a last slice or a miss.
//  3. Per-peer state is bounded, and freed when it disconnects.
//  4. The states of channels agree with that of their DAG.
//
// Source: BEP 3 and BEP 16 of BitTorrent.
package swarm

import (
	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// Options connects a Machine.
type Options struct {
	Downloads *fetch.Scheduler
	Uploads   *upload.Scheduler
	// MayServe reports whether a peer may have a block; if not, the block counts as absent. Default: all may.
	MayServe func(peer.ID, cid.Cid) bool
}

// Stats holds the protocol's counters. The first three are current values, the others totals.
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
	*machine.Core
	o       Options
	uploads *upload.Scheduler

	// The slices are oldest first: maps have no order that a seed could fix.
	peers    map[peer.ID]*remote
	order    []*remote
	dags     map[skeleton.Key]*dag
	dagOrder []*dag

	seq    uint64
	prober prober
	stats  Stats
}

// New returns a machine without peers.
func New(core *machine.Core, o Options) *Machine {
	m := &Machine{Core: core, o: o, uploads: o.Uploads, peers: make(map[peer.ID]*remote), dags: make(map[skeleton.Key]*dag)}
	m.prober.next.Fire = m.ping
	return m
}

// Handle takes an event.
func (m *Machine) Handle(e Event) { e.apply(m) }

// Stats returns the counts.
func (m *Machine) Stats() Stats {
	s := m.stats
	s.Peers, s.DAGs, s.Fetches = len(m.peers), len(m.dags), m.o.Downloads.Stats().DAGs
	return s
}

// nextSeq returns a number larger than all before it.
func (m *Machine) nextSeq() uint64 {
	m.seq++
	return m.seq
}
