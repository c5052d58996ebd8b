package bitswap

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// Patience is how long a peer that owes a block may be silent. Bitswap has no keepalives, so silence is all that shows
// a lost request.
const Patience = time.Second

// remote is a connected peer. It is the fetch.Wantlist of its source, and the fetch.Opener of one outside the swarm.
type remote struct {
	m      *Machine
	id     peer.ID
	caps   Caps
	source *fetch.Source
	outbox outbox

	// Fetching from it.
	wantlist wantlist
	channels []*channel
	blocksIn int
	junk     junk

	// Serving it.
	ledger ledger
}

// Peer is the side of a peer that the scheduler uses.
type Peer interface {
	fetch.Wantlist
	fetch.Opener
}

// PeerUp adds a peer, or notes what has become known of one.
func (m *Machine) PeerUp(id peer.ID, source *fetch.Source, caps Caps, rtt time.Duration, near bool) Peer {
	r := m.peers[id]
	if r == nil {
		r = &remote{m: m, id: id, source: source, wantlist: newWantlist()}
		r.ledger = m.newLedger(r)
		r.outbox.flushAt.Fire = func() { m.Outboxes.Touch(&r.outbox.Outbox) }
		r.outbox.resendAt.Fire = func() { m.resend(r) }
		r.outbox.Send = func() bool { return m.flush(r) }
		m.peers[id] = r
		m.order = append(m.order, r)
	}

	r.caps = caps
	r.ledger.up.Near, r.ledger.up.RTT = near, rtt
	return r
}

// PeerDown forgets a peer. The wants in both directions are void, but it may come back and answer ours.
func (m *Machine) PeerDown(id peer.ID) {
	r := m.peers[id]
	if r == nil {
		return
	}
	delete(m.peers, id)
	r.outbox.Close()
	m.order = slices.DeleteFunc(m.order, func(o *remote) bool { return o == r })
	m.Alarms.Stop(&r.outbox.flushAt)
	m.Alarms.Stop(&r.outbox.resendAt)
	m.forgetLedger(r)

	for _, e := range r.wantlist.inOrder() {
		m.noteUnanswered(e)
	}
}

// NoteLoss records that the path to a peer loses packets without a queue.
func (m *Machine) NoteLoss(id peer.ID) {
	if r := m.peers[id]; r != nil {
		m.uploads.NoteLoss(r.ledger.up)
	}
}

// PeerStats describes one connected peer. Sizes are in bytes.
type PeerStats struct {
	Peer      peer.ID       `json:"peer"`
	BlocksIn  int           `json:"blocks_in"`
	BytesOut  int64         `json:"bytes_out"`
	Rate      float64       `json:"rate"` // bytes/s that it delivers
	RTT       time.Duration `json:"rtt"`
	Window    int           `json:"window"` // bytes that may be asked of it at a time
	Asked     int           `json:"asked"`  // bytes that are asked of it
	Wants     int           `json:"wants"`  // its wants that we keep
	Queued    int           `json:"queued"` // bytes that wait to be sent to it
	Credit    int           `json:"credit"` // below 0 after broken promises
	Stalled   bool          `json:"stalled"`
	BlockOnly bool          `json:"block_only"` // speaks no HAVE
}

// Table describes all connected peers, oldest first.
func (m *Machine) Table() []PeerStats {
	t := make([]PeerStats, len(m.order))
	for i, r := range m.order {
		source := r.source.Stats()
		t[i] = PeerStats{
			Peer: r.id, BlocksIn: r.blocksIn, BytesOut: r.ledger.sent,
			Rate: source.Rate, RTT: source.RTT, Window: source.Window, Asked: source.Asked,
			Wants: len(r.ledger.wants), Queued: r.ledger.up.Queued(),
			Credit: source.Credit, Stalled: source.Stalled, BlockOnly: r.caps.BlocksOnly,
		}
	}
	return t
}
