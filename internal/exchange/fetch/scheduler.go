// Package fetch is the scheduler of downloads. It owns every want, and one record for each source, and decides which
// source is asked for which block, and when. It knows no wire format: a protocol reports what its source has and
// sends, and carries the requests (protocol.go). It has no I/O, clock or goroutine either.
//
//	session ──→ Download ──→ Supplier ──→ Source       the sessions of one DAG share a download
//	               │            │
//	              need       Request                   a want has one need for each download
//	               └──→ want ←──┘
//
// A want is free, or requested. Four rules take it to its end:
//
//	pick.go      gives a free want to the cheapest supplier that has it, and has room; order.go says which leaf is next
//	window.go    says whether a supplier has room
//	move.go      moves a request to a supplier that would answer much sooner
//	deadline.go  frees the wants of a source that delivers nothing, and repeats them if it is alive
//
// Two files find the suppliers. channels.go asks peers about a whole DAG, and they answer with sets of leaves.
// search.go asks for single blocks by CID, looks up providers, and gives a want up. A leaf is sought that way only if no
// channel offers it (shortage.go). parts.go keeps the bytes of unfinished leaves, so that a request names only the rest,
// and deltas.go finds such bytes in an older version.
//
// Invariants, which Scheduler.Invariants checks:
//  1. A source has at most one request for a want.
//  2. A source that owes anything, or is stalled, has a running timer.
//  3. The totals of a source and a supplier are the sums of their requests.
//  4. A leaf counts as requested exactly if its want is not free.
//  5. A want that is sought by CID is requested or queued, and its search has a running timer.
//  6. A channel is open only to a peer that a session of its download permits.
//  7. Nothing remains of a source or a session that has ended.
//
// Sources: Legout, Urvoy-Keller and Michiardi, "Rarest first and choke algorithms are enough" (IMC 2006); BEP 3 of
// BitTorrent; anacrolix/torrent, for windows that follow the rate, and for moving requests in place of an endgame.
package fetch

import (
	"cmp"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
)

// Options tunes a Scheduler. The zero value works.
type Options struct {
	// Search enables Find actions. Without it, only connected peers are asked.
	Search bool
	// Limit bounds the requests to sources that are not near. Default: no limit.
	Limit *flow.DownloadLimit
	// Path describes the path from a peer. Default: the peer is alive, and the path is idle.
	Path func(peer.ID) Path
	// Outsider reports whether only a session's own restriction can permit asking a peer. Default: no peer is one.
	Outsider func(peer.ID) bool
	// Clearance says whether a session that is no secret may name a CID to a peer. Default: all peers are trusted.
	Clearance func(peer.ID, cid.Cid) Clearance
	// MayServe reports whether a peer may have a block. One that may not learns nothing of its parts. Default: all may.
	MayServe func(peer.ID, cid.Cid) bool
}

// Scheduler is the state of all downloads. It is not safe for concurrent use.
type Scheduler struct {
	*machine.Core
	// Catalog must be set before the first DAG event.
	Catalog Catalog
	o       Options

	// The slices are oldest first: maps have no order that a seed could fix.
	sources   []*Source
	peers     map[peer.ID]*Source
	sessions  map[uint64]*session
	downloads []*Download
	dags      map[skeleton.Key]*Download
	wants     map[cid.Cid]*want
	lookups   map[cid.Cid]*lookup
	dials     map[peer.ID]*waiters

	dirty    []*Download // to fill before the step ends
	searches []*want     // to advance before the step ends

	beginnings partial.Set
	tails      int       // of all downloads
	bannedAt   time.Time // when a peer last sent wrong bytes
	seq        uint64
	failed     int64
}

// New returns a scheduler without sources.
func New(core *machine.Core, o Options) *Scheduler {
	o.Limit = cmp.Or(o.Limit, new(flow.DownloadLimit))
	s := &Scheduler{
		Core:     core,
		o:        o,
		peers:    make(map[peer.ID]*Source),
		sessions: make(map[uint64]*session),
		dags:     make(map[skeleton.Key]*Download),
		wants:    make(map[cid.Cid]*want),
		lookups:  make(map[cid.Cid]*lookup),
		dials:    make(map[peer.ID]*waiters),
	}
	s.beginnings.Awaited = s.awaitsBeginning
	return s
}

// Handle takes an event. Its decisions follow in Schedule.
func (s *Scheduler) Handle(e Event) { e.apply(s) }

// Schedule ends a step: it makes the requests that the step's events and reports have made possible. Known suppliers
// come first, so that a search asks others only for what those lack.
func (s *Scheduler) Schedule() {
	for len(s.dirty)+len(s.searches) > 0 {
		for len(s.dirty) > 0 {
			downloads := s.dirty
			s.dirty = nil
			slices.SortStableFunc(downloads, byPriority)
			for _, d := range downloads {
				s.run(d)
			}
		}

		searches := s.searches
		s.searches = nil
		for _, w := range searches {
			s.advanceSearch(w)
		}
	}
}

// run applies all rules to one download.
func (s *Scheduler) run(d *Download) {
	d.dirty = false
	if len(d.sessions) == 0 {
		return
	}

	if d.seeks {
		s.seekChannels(d)
	}
	d.countPeers()
	s.settle(d)
	s.reviewSlicing(d)

	s.fill(d)
	s.beginSearches(d)
	s.review(d)
}

// touch has the download run before the step ends.
func (s *Scheduler) touch(d *Download) {
	if !d.dirty {
		d.dirty = true
		s.dirty = append(s.dirty, d)
	}
}

// touchSuppliers touches every download of a source that may have room again.
func (s *Scheduler) touchSuppliers(src *Source) {
	for _, u := range src.suppliers {
		s.touch(u.download)
	}
}

// byPriority orders the downloads that compete for a source: those with a reader, and then those that have waited longest.
func byPriority(a, b *Download) int {
	return cmp.Or(trueFirst(a.isRead(), b.isRead()), cmp.Compare(a.lastAsked, b.lastAsked))
}

// nextSeq returns a number larger than all before it.
func (s *Scheduler) nextSeq() uint64 {
	s.seq++
	return s.seq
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

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func find[T any](items []*T, match func(*T) bool) *T {
	if k := slices.IndexFunc(items, match); k >= 0 {
		return items[k]
	}
	return nil
}

func count[T any](items []T, match func(T) bool) (n int) {
	for _, x := range items {
		if match(x) {
			n++
		}
	}
	return n
}

// without removes an item from a list, in place.
func without[T comparable](list []T, item T) []T {
	return slices.DeleteFunc(list, func(x T) bool { return x == item })
}

// with appends an item that the list does not have yet.
func with[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}
