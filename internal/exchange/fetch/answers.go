package fetch

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
)

// This file takes a protocol's reports about a source as a whole, and about blocks that are named by their CIDs.

// Heard reports a keepalive: the source is there, and serves others first.
func (src *Source) Heard() { src.silence.heardAt = src.s.Now }

// LimitsChanged reports that a Carrier of the source has new Limits.
func (src *Source) LimitsChanged() { src.s.touchSuppliers(src) }

// Receiving reports size more bytes of an unfinished message, of which left are still to come, or 0 if that is unknown.
// A source that sends a large block over a slow line is then neither silent nor of unknown speed.
func (src *Source) Receiving(size, left int) {
	s, a := src.s, &src.arriving
	if !src.owes() {
		return
	}
	s.progress(src)
	if src.requests == 0 {
		return
	}

	if a.size == 0 {
		a.meter = flow.Meter{}
	}
	a.size, a.left = min(a.size+size, flow.WindowMax), left // not every message turns out to hold blocks
	a.meter.Add(s.Now, size)
	src.countBytes(size)
}

// Deliver reports a block that the source has sent by its CID, and whether it was wanted.
func (src *Source) Deliver(b block.Block) (wasWanted bool) {
	s, c := src.s, b.Cid()
	for _, u := range src.suppliers {
		if src.traits.Swarm || !u.isOpen() {
			continue
		}
		if leaf, ok := u.download.Number(c); ok && u.download.Lacks(leaf) && !s.isRequestedByCID(c, src) {
			return u.Deliver(Arrival{Leaf: leaf, Block: b})
		}
	}

	w := s.wantFrom(src, c)
	if w == nil {
		return false
	}

	// A kept promise earns back lost credit.
	if h := w.hintOf(src); h != nil && h.promised && src.record.credit < 0 {
		src.record.credit++
	}
	src.countDelivery(b.Size())
	if r := w.requestAt(src); r != nil && !r.viaSwarm {
		s.answered(r)
	}
	for _, n := range w.needs {
		s.noteShown(n.download, src)
		if u := n.download.supplierOf(src); u != nil {
			u.noteAnswer(true)
		}
	}
	s.deliver(c, Deliver{Block: b, From: src.id}, nil)
	return true
}

func (s *Scheduler) isRequestedByCID(c cid.Cid, src *Source) bool {
	w := s.wants[c]
	if w == nil {
		return false
	}
	r := w.requestAt(src)
	return r != nil && r.Leaf == ByCID
}

// Late reports a block that the source was asked for, and that has come too late to be wanted.
func (src *Source) Late(c cid.Cid) {
	src.arriving = arrival{}
	src.s.progress(src)
	src.s.noteLateAnswer(src, c)
}

// Has reports that the source says that it has a block.
func (src *Source) Has(c cid.Cid) {
	s := src.s
	w := s.wantFrom(src, c)
	if w == nil {
		s.noteLateAnswer(src, c)
		return
	}
	h := w.hintOf(src)
	if h == nil || h.state == requested || h.failures > retriesMax {
		return // it was not asked, is asked for the block already, or has failed too often
	}

	s.sampleRTT(h)
	w.note(src, announced).promised = true
	for _, n := range w.needs {
		s.noteShown(n.download, src)
		s.touch(n.download)
	}
	s.wake(w)
}

// Lacks reports that the source says that it does not have a block.
func (src *Source) Lacks(c cid.Cid) {
	s := src.s
	w := s.wants[c]
	if w == nil {
		return
	}
	r := w.requestAt(src)
	if r != nil && r.Leaf != ByCID && !r.viaSwarm {
		s.progress(src)
		s.missed(r, Gone)
		return
	}
	if h := w.hintOf(src); h != nil {
		s.sampleRTT(h)
		s.progress(src)
		s.refused(w, src, lacked)
	}
}

// refused records that a source will not send a block. Its downloads count a miss only if it was asked for the block
// itself or had fallen silent, not for a timely answer to an inquiry.
func (s *Scheduler) refused(w *want, src *Source, state hintState) {
	h := w.hintOf(src)
	if h.promised {
		h.failures++
		s.penalise(src)
	}
	for _, n := range w.needs {
		if u := n.download.supplierOf(src); u != nil && (h.state == requested || h.state == silent) {
			u.noteAnswer(false)
		}
	}

	w.note(src, state)
	if r := w.requestAt(src); r != nil && r.Leaf == ByCID {
		s.end(r)
	}
	s.refresh(w)
	s.wake(w)
}

// Failed reports that a request by CID has ended in an error. If retryAt is zero, the source is not asked for the block
// again. Otherwise it is asked for nothing until then.
func (src *Source) Failed(r *Request, retryAt time.Time) {
	s := src.s
	if r.want.requestAt(src) != r { // it was lost
		return
	}
	if retryAt.IsZero() || retryAt.Sub(s.Now) > promiseTime {
		r.from.hasShown = false
		s.refused(r.want, src, failed)
		return
	}

	if !src.isStalled() {
		s.stall(src)
		src.silence.losses++
	}
	src.silence.retryAt = retryAt
	r.want.hintOf(src).failures++
	s.takeBack(r)
	s.Alarms.SetSooner(&src.timer, later(retryAt, s.Now))
}

// Junk reports bytes that nobody has asked for. Most likely they are a corrupt copy of the source's oldest request, so
// that is not awaited any longer.
func (src *Source) Junk() {
	src.record.credit--
	src.arriving = arrival{}
	if r := src.oldestByCID(); r != nil && src.s.lose(r) {
		src.s.penalise(src)
	}
}

// oldestByCID returns the source's oldest request outside the swarm protocol, or nil.
func (src *Source) oldestByCID() (oldest *Request) {
	for _, u := range src.suppliers {
		r := find(u.requests, func(r *Request) bool { return !r.viaSwarm })
		if r != nil && (oldest == nil || r.since.Before(oldest.since)) {
			oldest = r
		}
	}
	return oldest
}

// wantFrom returns the want for a block that the source has mentioned, or nil if it must not learn that there is one.
func (s *Scheduler) wantFrom(src *Source, c cid.Cid) *want {
	if w := s.wants[c]; w != nil && (w.hintOf(src) != nil || s.permits(w, src)) {
		return w
	}
	return nil
}

// sampleRTT takes a round trip sample from the answer to a first question.
func (s *Scheduler) sampleRTT(h *hint) {
	if (h.state == inquired || h.state == requested) && !h.isRepeated {
		h.source.window.RoundTrip(s.Now.Sub(h.at))
	}
}

// noteLateAnswer adds a source to the downloads whose first question it has answered after the block had arrived.
func (s *Scheduler) noteLateAnswer(src *Source, c cid.Cid) {
	for _, d := range slices.Clone(s.downloads) {
		if d.hunt.lastLeader == c {
			s.noteShown(d, src)
		}
	}
}
