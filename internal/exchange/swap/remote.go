package swap

import (
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// Limits on the requests to one peer.
const (
	// entriesMax is how many wants may be open at a peer: boxo keeps 1024 for each of its peers and drops the rest.
	entriesMax = 1000
	// creditMin is the credit after two HAVEs that were not followed by their blocks.
	creditMin = -2
	// creditWrittenOff is the credit at which nothing more is expected of a peer that has delivered nothing.
	creditWrittenOff = -8
	// junkMax is how many bytes of junk a peer is forgiven.
	junkMax = 4 << 20
	// strikesMax is how many blocks of junk a peer is forgiven; one is
	// forgotten each strikeTime.
	strikesMax = 3
	strikeTime = time.Minute
)

// remote is a connected peer.
type remote struct {
	outsider  bool                                     // see Options.Outsider
	screen    func(peer.ID, cid.Cid) machine.Clearance // Options.Clearance
	preferred bool                                     // see PeerUp

	id     peer.ID
	caps   Caps
	outbox outbox

	// Fetching from it.
	src      source.Source
	assigned []*want // oldest first
	asked    map[*want]struct{}
	open     int       // unanswered entries, WANT_HAVEs included
	batch    int       // bytes of its last message with several blocks
	arriving int       // bytes since its last block
	sends    *want     // its oldest when these began
	beganAt  time.Time // when they began
	memberOf []*session
	record   record

	// Serving it.
	ledger ledger
}

// record holds the evidence against a peer.
type record struct {
	score   float64 // from PeerUp
	credit  int     // below 0 after broken promises
	junk    int     // bytes
	strikes int
	struck  time.Time // when strikes were last forgiven
}

func (m *Machine) noteLoss(r *remote, _ PathLossy) { m.uploads.NoteLoss(r.ledger.up) }

func (m *Machine) peerUp(e PeerUp) {
	if r := m.peers[e.Peer]; r != nil {
		r.src.Near, r.ledger.up.Near, r.caps.AsksOnce = e.Near, e.Near, e.Caps.AsksOnce
		r.src.Window.RoundTrip(e.RTT)
		r.preferred = e.Preferred
		return
	}
	r := &remote{id: e.Peer, caps: e.Caps, preferred: e.Preferred, record: record{score: e.Score}, asked: make(map[*want]struct{})}
	r.ledger, r.outsider, r.screen = m.newLedger(r), m.isOutsider(r), m.o.Clearance
	r.src = source.Make(policy(), m.o.Appetite)
	r.src.Near, r.ledger.up.Near, r.src.Window.RTT = e.Near, e.Near, e.RTT
	r.ledger.up.RTT = e.RTT
	if m.o.Path != nil {
		r.src.Estimate = func() source.Path { return m.o.Path(r.id) }
	}
	r.src.Timer.Fire = func() { m.checkDeadlines(r) }
	r.outbox.flushAt.Fire = func() { m.outboxes.Touch(&r.outbox.Outbox) }
	r.outbox.resendAt.Fire = func() { m.resend(r) }
	r.outbox.Send = func() bool { return m.flush(r) }
	m.peers[e.Peer] = r
	m.order = append(m.order, r)
	m.introduce(r)
}

// peerDown forgets a peer that has disconnected or been banned. The wants that it was asked for are queued again, for
// other peers.
func (m *Machine) peerDown(id peer.ID) {
	r := m.peers[id]
	if r == nil {
		return
	}
	delete(m.peers, id)
	r.outbox.Close()
	m.order = slices.DeleteFunc(m.order, func(o *remote) bool { return o == r })
	m.alarms.Stop(&r.src.Timer)
	m.alarms.Stop(&r.outbox.flushAt)
	m.alarms.Stop(&r.outbox.resendAt)
	m.forgetLedger(r)
	for _, s := range r.memberOf {
		s.members = slices.DeleteFunc(s.members, func(b *member) bool { return b.r == r })
	}
	r.memberOf = nil
	for _, w := range inOrder(r.asked) {
		m.release(w, r)
		w.forget(r)
		m.requeue(w)
	}
}

func (m *Machine) isConnected(r *remote) bool { return m.peers[r.id] == r }

// progress records that the peer has sent something that was asked for.
func (r *remote) progress(now time.Time) {
	if len(r.assigned) > 0 || r.src.OnProbation() {
		r.src.SampleGap(now)
	}
	r.src.Progress(now)
}

// hasRoom reports whether another want fits the peer's window. proven says that other peers have
// delivered.
func (r *remote) hasRoom(proven bool) bool {
	switch {
	case r.open >= entriesMax:
		return false
	case r.src.OnProbation(), r.src.Blocks() == 0 && proven:
		return len(r.assigned) == 0 // one want, as a probe
	}
	// The blocks of a message arrive together. Without wants for the next message, the link would
	// then be idle for a round trip.
	window := r.src.Window
	window.Size += 2 * min(r.batch, window.Measured(), upload.Quantum)
	return window.Fits(len(r.assigned), r.src.Pending)
}

// doubtful reports whether the peer should be asked only if no other can be.
func (r *remote) doubtful() bool { return r.record.credit <= creditMin || r.record.score < 0 }

// writtenOff reports whether the peer has broken many promises and has never delivered a block.
func (r *remote) writtenOff() bool { return r.record.credit <= creditWrittenOff && r.src.Blocks() == 0 }

// rank orders peers that might be asked: preferred, proven, unknown, doubtful.
func (r *remote) rank() int {
	switch {
	case r.doubtful():
		return 3
	case r.preferred:
		return 0
	case r.src.Blocks() > 0:
		return 1
	}
	return 2
}
