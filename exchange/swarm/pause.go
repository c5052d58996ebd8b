package swarm

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/exchange/internal/upload"
)

// This file keeps leaves from sharing a full downlink. Leaves that arrive side by side all finish
// late, and hold their senders' uplinks meanwhile. So while long leaves fill the link, the fetch
// withdraws its requests from peers that have others to serve.

const (
	// pauseLead is how long before the downlink drains a fetch asks again, or a round trip if that is
	// longer: the request has to travel and to wait for its turn.
	pauseLead = 350 * time.Millisecond
	// pauseReview is how soon a pause ends if no more bytes arrive.
	pauseReview = 150 * time.Millisecond
	// trickleShare is the share of the downlink below which a sender is no reason to pause.
	trickleShare = 0.125
)

// dividesUplink reports whether the peer divides its uplink among several receivers.
func (r *remote) dividesUplink() bool { return !r.bitswap && r.grant.size <= upload.AllowStart }

// isPaused reports whether the peer must not be asked until the downlink drains.
func (l *link) isPaused() bool { return l.d.fetch.paused && l.r.dividesUplink() }

// reviewPause begins, extends or ends the pause of a fetch.
func (m *Machine) reviewPause(d *dag) {
	f, was := d.fetch, d.fetch.paused
	f.paused = m.isDownlinkBooked(d)
	if f.paused {
		m.alarms.Set(&f.review, m.now.Add(pauseReview))
	}
	if was && !f.paused {
		m.touch(d)
	}
	if was || !f.paused {
		return
	}
	for _, l := range d.links {
		if l.isPaused() {
			m.cancelWaiting(l)
		}
	}
}

// isDownlinkBooked reports whether the leaves that are arriving fill the downlink beyond pauseLead.
func (m *Machine) isDownlinkBooked(d *dag) bool {
	link := &d.fetch.downlink
	if !link.IsFull(m.now) {
		return false
	}
	left, lead := 0, pauseLead
	for _, l := range d.links {
		r, t := l.r, l.r.timing
		if len(l.asks) > 0 && r.src.Partial > 0 && float64(r.src.Partial) >= trickleShare*link.Peak()*m.now.Sub(t.began).Seconds() {
			left, lead = left+t.left, max(lead, r.rtt())
		}
	}
	return float64(left) > link.Peak()*lead.Seconds()
}

// cancelWaiting cancels the requests to a peer that have not begun to arrive.
func (m *Machine) cancelWaiting(l *link) {
	for k, a := range slices.Clone(l.asks) {
		if k > 0 || l.r.src.Partial == 0 {
			m.cancel(l, a)
		}
	}
}
