package fetch

import (
	"cmp"
	"maps"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/midstate"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/partial"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
)

// This file decides which leaves are pulled in slices, and collects the slices until their leaf is stored.

const (
	// leavesPerLeecherMax is the size of a DAG from which whole leaves keep a crowd busy, at less cost.
	leavesPerLeecherMax = 16
	// TailsMax is how many leaves are pulled at a time, over all downloads. Further ones travel whole.
	TailsMax = 32
)

// pulled is a leaf that is fetched in slices.
type pulled struct {
	*tail.Tail
	sender peer.ID // of the latest bytes
	mixed  bool    // other peers have sent some too
}

func (p *pulled) isComplete() bool { return p != nil && p.Len() > 0 && p.Len() == p.Size() }

// Tail returns the verified end of a leaf, or nil.
func (d *Download) Tail(leaf int) *tail.Tail {
	if p := d.dag.parts.tails[leaf]; p != nil {
		return p.Tail
	}
	return nil
}

// TailLen returns how many bytes of a leaf have arrived in slices.
func (d *Download) TailLen(leaf int) int {
	if t := d.Tail(leaf); t != nil {
		return t.Len()
	}
	return 0
}

// Tails lists the leaves that have a Tail.
func (d *Download) Tails() []int { return slices.Sorted(maps.Keys(d.dag.parts.tails)) }

// reviewSlicing decides whether new leaves are pulled in slices: if other leechers would have to wait long for whole ones.
func (s *Scheduler) reviewSlicing(d *Download) {
	if !d.isKnown() {
		return
	}
	g, p := d.dag, &d.dag.parts
	isShort := len(g.leaves) > 0 && len(g.leaves) <= leavesPerLeecherMax*d.leechers
	p.slicing = isShort && !p.unmixed && g.leafSize > 2*frame.SliceUnit && tail.IsPossible(g.leaves[0])
	if !p.slicing {
		return
	}
	if s.tails == TailsMax {
		s.dropAbandonedTail()
	}
	if p.hasSliced {
		return
	}

	// The first leecher of a crowd has asked for many whole leaves, for which all others would now wait. Only the end of
	// its channel stops those under way. That happens once, or a peer that comes and goes could hold up the download.
	p.hasSliced = true
	for _, u := range d.suppliers {
		src := u.source
		if !src.traits.Swarm || len(u.byLeaf) == 0 {
			continue
		}
		s.cancelWaiting(u)
		if !src.isProven() && src.arriving.size <= src.arriving.left && !s.beginnings.IsResumed(d.seq) {
			s.beginnings.Drop(func(k partial.Key) bool { return k.Fetch == d.seq && k.Peer == src.id })
			s.restartChannel(u)
		}
	}
}

// dropAbandonedTail makes room for a crowd, if another download has a tail that no peer has continued for an outage.
func (s *Scheduler) dropAbandonedTail() {
	for _, d := range s.downloads {
		if !d.isKnown() || len(d.dag.parts.tails) == 0 || s.Now.Sub(d.dag.sentAt) < OutageMax {
			continue
		}
		for _, leaf := range d.Tails() {
			if d.Lacks(leaf) && !d.dag.taken.Has(leaf) && !s.isOffered(d, leaf) {
				s.dropTail(d, leaf)
				return
			}
		}
	}
}

// isPulled reports whether the supplier is, as a rule, asked for slices.
func (u *Supplier) isPulled() bool {
	g := u.download.dag
	return g != nil && u.source.traits.Swarm && (g.parts.slicing || len(g.parts.tails) > 0)
}

// mayPull reports whether the supplier can be asked for slices of a leaf. One that may not have the leaf must not learn
// how much of it is here.
func (u *Supplier) mayPull(leaf int) bool {
	d, s := u.download, u.source.s
	if !u.source.traits.Swarm || !u.isOpen() {
		return false
	}
	if p := &d.dag.parts; p.tails[leaf] == nil {
		if !p.slicing || s.tails == TailsMax || s.beginnings.Has(d.seq, leaf) || !tail.IsPossible(d.dag.leaves[leaf]) {
			return false
		}
	}
	return d.mayHave(u.source.id, leaf)
}

// isParked reports whether a pull waits for the source's own download, which is no fault of the source.
func (r *Request) isParked() bool { return r.InSlices && !r.from.isAhead(r.Leaf) }

func (s *Scheduler) openTail(d *Download, leaf int) *pulled {
	tails := d.dag.parts.tails
	if tails[leaf] == nil {
		digest, _ := midstate.Digest(d.dag.leaves[leaf])
		tails[leaf] = &pulled{Tail: tail.New(digest)}
		s.tails++
	}
	return tails[leaf]
}

// dropTail frees a tail, if there is one.
func (s *Scheduler) dropTail(d *Download, leaf int) {
	if d.dag.parts.tails[leaf] == nil {
		return
	}
	delete(d.dag.parts.tails, leaf)
	s.tails--
	s.Catalog.DropTail(d, leaf)
	s.touch(d)
}

// dropEmptyTail frees a tail that has no bytes, and that no peer is asked for.
func (s *Scheduler) dropEmptyTail(d *Download, leaf int) {
	if d.TailLen(leaf) == 0 && !slices.ContainsFunc(d.suppliers, func(u *Supplier) bool { return u.Owes(leaf) }) {
		s.dropTail(d, leaf)
	}
}

// AddSlice reports a slice, and returns how many of its bytes were new, or an error of tail.Tail.Add. A slice that has
// crossed a cancel counts too.
func (u *Supplier) AddSlice(slice tail.Slice) (gained int, err error) {
	s, d, leaf := u.source.s, u.download, slice.Number
	if p := d.dag.parts.tails[leaf]; p != nil && u.mayPull(leaf) {
		gained, err = p.Add(slice)
	}
	if err != nil {
		return 0, err
	}

	// Only new bytes count in the source's favour.
	if gained > 0 {
		u.measureSlice(slice)
		s.tailGrew(u, leaf)
	}
	if !slice.More && u.Owes(leaf) {
		if gained == 0 {
			s.bar(u, leaf)
		}
		u.EndsWithoutLeaf(leaf)
	}
	s.touch(d)
	return gained, nil
}

// measureSlice updates the rates and times of a source that has sent new bytes.
func (u *Supplier) measureSlice(slice tail.Slice) {
	src, d, now := u.source, u.download, u.source.s.Now
	src.countDelivery(len(slice.Data))
	d.dag.leafSize = nextSize(d.dag.leafSize, slice.Size)
	u.noteSender()

	r := u.byLeaf[slice.Number]
	if r == nil {
		return
	}
	gap, p := now.Sub(r.since), &d.dag.parts
	src.sliceDelay.sample(now, gap-src.RTT())
	p.sliceGap = (7*cmp.Or(p.sliceGap, gap) + gap) / 8
	if r.slices > 0 {
		r.gap = (cmp.Or(r.gap, gap) + gap) / 2
	}
	r.slices++
	r.since = now
}

// tailGrew records the sender of new bytes, and has the driver make a block of a complete leaf.
func (s *Scheduler) tailGrew(u *Supplier, leaf int) {
	d, g := u.download, u.download.dag
	p := g.parts.tails[leaf]
	p.mixed = p.mixed || (p.sender != "" && p.sender != u.source.id)
	p.sender = u.source.id
	g.begunBy.Add(leaf)
	g.shortage.noteGain(s.Now, true)

	for _, o := range d.suppliers {
		if o.has.Has(leaf) {
			delete(o.denials, leaf) // it was right to send us elsewhere
		}
	}
	if data, states := p.Leaf(); data != nil {
		s.Do(Join{Key: g.key, Number: leaf, Cid: g.leaves[leaf], Data: data, States: states})
	}
}

// joined delivers a leaf that has come in slices.
func (s *Scheduler) joined(e Joined) {
	d := s.dags[e.Key]
	if d == nil || !d.Lacks(e.Number) || !d.dag.parts.tails[e.Number].isComplete() {
		return
	}
	if !e.Block.Cid().Defined() {
		s.dropTail(d, e.Number)
		return
	}

	p := d.dag.parts.tails[e.Number]
	s.deliver(d.dag.leaves[e.Number], Deliver{Block: e.Block, From: p.sender, Mixed: p.mixed}, d)
}
