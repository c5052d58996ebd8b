package fetch

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/leafset"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// This file keeps what is here of unfinished leaves, so that a request names only the rest, and finds the liar among
// the senders of a corrupt leaf. Three kinds of bytes may be here:
//
//   - a beginning, left by a message that has broken off. Only the whole leaf can verify it.
//   - a tail, which a crowd collects in verified slices (slices.go).
//   - pieces of an older version (deltas.go).

// parts is the state of a download's unfinished leaves.
type parts struct {
	unmixed  bool                     // each peer continues only its own bytes, and no leaf is pulled
	disputed map[int]partial.Evidence // corrupt leaves of several senders; the first sets unmixed

	tails     map[int]*pulled // by leaf
	slicing   bool            // see reviewSlicing
	hasSliced bool            // slicing has been true
	sliceGap  time.Duration   // the usual time between two slices of a pull

	patches  map[int]*patch // by leaf
	patching leafset.Set    // those leaves
	busy     leafset.Set    // those of them that the driver is matching or building
	whole    map[int]bool   // leaves for which the older version is of no use
	// unrelated counts the large leaves in a row in which no round has found anything.
	unrelated int
}

func newParts() parts {
	return parts{
		disputed: make(map[int]partial.Evidence), tails: make(map[int]*pulled),
		patches: make(map[int]*patch), whole: make(map[int]bool),
	}
}

// lacking returns the parts of a leaf to request from a swarm peer, and whether they are to come in slices.
func (s *Scheduler) lacking(u *Supplier, leaf int) (_ []frame.Span, inSlices bool) {
	if u.mayPull(leaf) {
		t := s.openTail(u.download, leaf)
		if t.Len() == 0 {
			return nil, true
		}
		return []frame.Span{{End: t.Size() - t.Len()}}, true
	}

	// A peer that may not have the leaf neither builds on the bytes of others nor they on its: the outcome would
	// confirm its guess at a part.
	d, id := u.download, u.source.id
	offset := s.beginnings.Resume(u.beginningKey(leaf), func(sender peer.ID) bool {
		mayMix := !d.dag.parts.unmixed && d.mayHave(sender, leaf) && d.mayHave(id, leaf)
		return sender != id && !mayMix
	})
	if offset == 0 {
		return nil, false
	}
	return []frame.Span{{Start: offset, End: block.SizeMax}}, false
}

func (d *Download) mayHave(id peer.ID, leaf int) bool {
	return d.s.o.MayServe == nil || d.s.o.MayServe(id, d.dag.leaves[leaf])
}

func (u *Supplier) beginningKey(leaf int) partial.Key {
	return partial.Key{Fetch: u.download.seq, Leaf: leaf, Peer: u.source.id}
}

// awaitsBeginning reports whether a peer owes the leaf of a key.
func (s *Scheduler) awaitsBeginning(k partial.Key) bool {
	src := s.peers[k.Peer]
	return src != nil && slices.ContainsFunc(src.suppliers, func(u *Supplier) bool {
		return u.Owes(k.Leaf) && u.beginningKey(k.Leaf) == k
	})
}

// Begins reports the bytes that are here of a leaf's unfinished message. They must stay as they are until EndBeginning.
func (u *Supplier) Begins(head frame.Part) {
	if u.Owes(head.Number) && u.download.Lacks(head.Number) {
		u.source.s.beginnings.Extend(u.beginningKey(head.Number), head)
		u.noteSender()
	}
}

// EndBeginning reports that a leaf's message is complete, so that its memory can be reused. The peer may have left.
func (s *Scheduler) EndBeginning(from peer.ID, channel uint32, leaf int) {
	s.beginnings.Release(from, channel, leaf)
}

// Beginning returns the bytes that the source's part of a leaf continues. They are empty unless it was asked for a part.
func (u *Supplier) Beginning(leaf int) partial.Prefix {
	if !u.Owes(leaf) {
		return partial.Prefix{}
	}
	return u.source.s.beginnings.Base(u.beginningKey(leaf))
}

func (s *Scheduler) dropBeginnings(d *Download, leaf int) {
	s.beginnings.Drop(func(k partial.Key) bool { return k.Fetch == d.seq && k.Leaf == leaf })
}

// dropParts frees all unfinished leaves of a download.
func (s *Scheduler) dropParts(d *Download) {
	s.beginnings.Drop(func(k partial.Key) bool { return k.Fetch == d.seq })
	for _, leaf := range d.Tails() {
		s.dropTail(d, leaf)
	}
}

// admitAudience keeps the bytes of earlier and later senders apart, unless they belong to one audience.
func (s *Scheduler) admitAudience(d *Download, audience string) {
	g := d.dag
	if g == nil || (audience != "" && audience == g.audience) {
		return
	}

	g.parts.unmixed, g.parts.slicing = true, false
	for _, leaf := range d.Tails() {
		s.dropTail(d, leaf)
	}
	for _, u := range d.suppliers {
		for _, r := range slices.Clone(u.requests) {
			if r.InSlices {
				s.cancel(r)
			}
		}
	}
}

// Dispute reports a corrupt leaf that several peers have sent. Only the true leaf can show which of them has lied.
func (u *Supplier) Dispute(leaf int, joined partial.Prefix) {
	if !u.Owes(leaf) {
		return
	}
	p := &u.download.dag.parts
	p.unmixed = true
	p.disputed[leaf] = joined.Evidence()
	u.source.s.beginnings.Drop(func(k partial.Key) bool { return k == u.beginningKey(leaf) })
	u.EndsWithoutLeaf(leaf)
}

// settleDispute bans the peers that have sent wrong parts of a leaf which is now verified.
func (s *Scheduler) settleDispute(d *Download, leaf int, b block.Block) {
	disputed := d.dag.parts.disputed
	for _, id := range disputed[leaf].Liars(b.RawData()) {
		s.BanForger(id)
	}
	delete(disputed, leaf)
}

// BanForger reports a peer that has sent wrong bytes of a leaf. It need not be connected.
func (s *Scheduler) BanForger(id peer.ID) {
	s.Do(machine.Report{Peer: id, Fault: fault.ExchangeLeaf})
	s.Do(machine.Ban{Peer: id})
	s.bannedAt = s.Now
	s.beginnings.Drop(func(k partial.Key) bool { return k.Peer == id })
}
