package fetch

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// This file decides which sources may be asked for a block by its CID.

const (
	// One request may be lost while all others arrive, and the source may be the only one that has the block. So it is
	// asked again, up to retriesMax times. The first retry is immediate, and later ones wait pauseMin, doubling.
	retriesMax = 8
	pauseMin   = 250 * time.Millisecond
	// peersFirstTime is how long a block from a peer keeps a download's wants from servers.
	peersFirstTime = 5 * time.Second
)

// hint is what is known of one want at one source.
//
//	inquired ──→ announced ──→ requested ←── named
//	    └──→ lacked, silent, failed ←──┘
type hint struct {
	source     *Source
	state      hintState
	at         time.Time // of the state
	promised   bool      // it has said that it has the block, and not sent it yet
	isRepeated bool      // it was asked more than once, so an answer may be to the first time
	failures   int       // times that the block was requested and did not come
}

type hintState uint8

const (
	named     hintState = iota // by a lookup
	inquired                   // asked whether it has the block
	announced                  // it says so
	requested                  // asked for the block
	lacked                     // it says that it does not have it
	silent                     // it has not answered in time, and may still
	failed                     // it could not answer
)

// isLikely reports whether the source may well have the block. Silence counts, since a message may have been lost.
func (h *hint) isLikely() bool { return h.state == named || h.state == announced || h.state == silent }

func (w *want) hintOf(src *Source) *hint {
	for k := range w.hints {
		if w.hints[k].source == src {
			return &w.hints[k]
		}
	}
	return nil
}

// note records a question to a source, or its answer.
func (w *want) note(src *Source, state hintState) *hint {
	h := w.hintOf(src)
	if h == nil {
		w.hints = append(w.hints, hint{source: src})
		h = &w.hints[len(w.hints)-1]
		src.hinted[w] = struct{}{}
	}

	if h.state == inquired {
		src.inquiries--
	}
	if state == inquired {
		src.inquiries++
	}
	h.isRepeated = h.state != named
	h.promised = h.promised && (state == announced || state == requested)
	h.state, h.at = state, src.s.Now
	return h
}

func (w *want) removeHint(src *Source) {
	if h := w.hintOf(src); h != nil && h.state == inquired {
		src.inquiries--
	}
	w.hints = slices.DeleteFunc(w.hints, func(h hint) bool { return h.source == src })
	delete(src.hinted, w)
}

// forgetHint withdraws a want from a source that was asked by CID.
func (s *Scheduler) forgetHint(w *want, src *Source) {
	w.removeHint(src)
	src.traits.Blocks.Forget(w.cid)
}

func (s *Scheduler) inquire(w *want, src *Source) {
	w.note(src, inquired)
	src.traits.Blocks.Inquire(w.cid)
}

// isCandidate reports whether a supplier probably has a block, and may be asked for it by CID now.
func (s *Scheduler) isCandidate(u *Supplier, w *want) bool {
	src := u.source
	switch h := w.hintOf(src); {
	case h == nil || h.state == inquired:
		if !u.isReliable() {
			return false
		}
	case !h.isLikely() || h.failures > retriesMax:
		return false
	case h.state == silent && h.failures > 1 && s.Now.Sub(h.at) < backoff.Delay(pauseMin, backoffMax, h.failures-2):
		return false
	}
	return s.mayAsk(w, src)
}

// mayAsk reports whether anything about a want can be put to a source by CID now. Servers do not
// replace each other, since they show no progress: a slow line would fetch the block from all of them.
func (s *Scheduler) mayAsk(w *want, src *Source) bool {
	if src.traits.Blocks == nil || src.isStalled() || w.requestAt(src) != nil {
		return false
	}
	if src.traits.Server && slices.ContainsFunc(w.requests, func(r *Request) bool { return r.source().traits.Server }) {
		return false
	}
	return !w.isCovered(src) && s.permits(w, src)
}

// isCovered reports whether the source's channels bring the block for all who wait for it.
func (w *want) isCovered(src *Source) bool {
	return !slices.ContainsFunc(w.needs, func(n *need) bool { return len(n.sessions) > 0 && !n.isCovered(src) })
}

// hasCandidate reports whether a matching supplier is a candidate for a want.
func (s *Scheduler) hasCandidate(w *want, match func(*Supplier) bool) bool {
	for _, n := range w.needs {
		for _, u := range n.download.suppliers {
			if match(u) && s.isCandidate(u, w) {
				return true
			}
		}
	}
	return false
}

// doubt ranks the candidates for a want. Doubtful sources, and those that were asked in vain, come after the others.
// So do servers while peers deliver.
func (s *Scheduler) doubt(u *Supplier, w *want) (doubt int) {
	src := u.source
	if src.isDoubtful() {
		doubt++
	}
	if h := w.hintOf(src); h != nil && h.failures > 0 {
		doubt++
	}
	if src.traits.Server && u.download.peersDeliver() {
		doubt++
	}
	return doubt
}

func (d *Download) peersDeliver() bool { return d.s.Now.Sub(d.lastPeerAt) < peersFirstTime }
