package swarm

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// remote is a connected peer.
type remote struct {
	id          peer.ID
	bitswap     bool    // the driver translates for it; it has no nodes, parts or slices to give
	preferred   bool    // see PeerUp
	links       []*link // one for each DAG
	lastChannel uint32
	outbox      outbox
	traffic     traffic

	// Fetching from it.
	src        source.Source
	asked      int // leaves
	conns      int // over which it may spread them
	allowance  int // bytes that it lets us request at a time
	timing     timing
	sliceDelay sliceDelay
	record     record
	crawl      crawl
	suspicion  suspicion

	// Serving it.
	up       *upload.Peer
	writes   map[uint64]write // by Seq
	probe    probe
	refusals []refusal // oldest first
}

// traffic counts bytes of leaves.
type traffic struct{ in, duplicate, out int64 }

// dividesUplink reports whether the peer divides its uplink among several receivers.
func (r *remote) dividesUplink() bool { return !r.bitswap && r.allowance <= upload.AllowStart }

// timing measures single leaves. The window's rate also includes our waits for a turn.
type timing struct {
	left    int           // bytes of the current leaf that are still to come
	took    time.Duration // of the last leaf, from when it was next in line
	arrived time.Time     // when the last leaf was complete
}

// record holds the evidence against a peer.
type record struct {
	faults  int
	denials int // leaves that it announced and then did not have
	// silence is how long a bitswap peer had sent nothing when a leaf was taken back from it.
	// Any progress clears it.
	silence time.Duration
	// wasted is how long its pulls have waited in vain since its last new bytes. Unlike its delay this does not fade, or
	// silent peers could hand a leaf back and forth for ever, since each new request restarts their deadline.
	wasted time.Duration
}

// policy returns the timeouts for a peer. A busy swarm peer sends a keepalive every second;
// bitswap has none, so there silence says less.
func policy(bitswap bool) source.Policy {
	p := source.Policy{IdleTimeoutMin: 4 * time.Second, IdleTrips: 8, BackoffMin: 2 * time.Second, BackoffMax: 30 * time.Second}
	if bitswap {
		p.IdleTimeoutMin, p.IdleTrips = upload.WaitMax, 0
	}
	return p
}

func (m *Machine) peerUp(e PeerUp) {
	if r := m.peers[e.Peer]; r != nil {
		if e.Conns > max(1, r.conns) {
			m.touchLinks(r)
		}
		r.locate(e)
		return
	}
	r := &remote{id: e.Peer, bitswap: e.Bitswap, allowance: upload.AllowStart, probe: probe{epoch: m.now, least: forever}}
	// Start at random, so that frames left over from an earlier connection match no new channel.
	r.lastChannel = uint32(m.rng.Int64N(frame.ChannelMax))
	r.src = source.Make(policy(e.Bitswap), m.o.Appetite)
	if m.o.Path != nil {
		r.src.Estimate = func() source.Path { return m.o.Path(r.id) }
	}
	r.src.Timer.Fire = func() { m.checkDeadlines(r) }
	r.up, r.writes = m.uploads.Add(requester{m, r}), make(map[uint64]write)
	r.locate(e)
	r.outbox.Send = func() bool { return m.flush(r) }
	m.peers[e.Peer] = r
	m.order = append(m.order, r)
	m.seekAll()
}

// locate records how far away the peer is.
func (r *remote) locate(e PeerUp) {
	r.src.Near, r.up.Near = e.Near, e.Near
	r.conns, r.preferred = e.Conns, e.Preferred
	r.src.Window.RoundTrip(e.RTT)
	r.up.RTT = r.rtt()
}

func (m *Machine) peerDown(id peer.ID) {
	r := m.peers[id]
	if r == nil {
		return
	}
	delete(m.peers, id)
	r.outbox.Close()
	m.order = slices.DeleteFunc(m.order, func(o *remote) bool { return o == r })
	m.alarms.Stop(&r.src.Timer)
	m.uploads.Remove(r.up)
	for _, l := range slices.Clone(r.links) {
		if f := l.d.fetch; f != nil {
			// A peer that moves from a relay to a direct connection is back before the next scan.
			f.shortage.scannedAt = m.now
		}
		m.unlink(l)
	}
}

func (r *remote) rtt() time.Duration { return r.src.Window.RTT }

// owes reports whether anything is expected of the peer.
func (r *remote) owes() bool { return r.asked > 0 || slices.ContainsFunc(r.links, (*link).owesAnswer) }

// feedsReader reports whether the peer is asked for leaves of a DAG that is being read.
func (r *remote) feedsReader() bool {
	return slices.ContainsFunc(r.links, func(l *link) bool { return len(l.asks) > 0 && l.d.fetch.isRead() })
}

// noteSilence records how long a bitswap peer has sent nothing, as a leaf is taken back from it.
func (r *remote) noteSilence(now time.Time) {
	if r.bitswap {
		r.record.silence = max(r.record.silence, now.Sub(r.src.ProgressAt()))
	}
}

// isMute reports whether a bitswap peer has failed to send, so that its HAVEs cannot be relied on.
func (r *remote) isMute() bool { return r.record.silence > 0 }

// PeerStats describes one connected peer. Sizes are in bytes.
type PeerStats struct {
	Peer     peer.ID       `json:"peer"`
	BytesIn  int64         `json:"bytes_in"`
	BytesDup int64         `json:"bytes_dup"` // the part of BytesIn that was here already
	BytesOut int64         `json:"bytes_out"`
	Rate     float64       `json:"rate"` // bytes/s that it delivers
	RTT      time.Duration `json:"rtt"`
	Asked    int           `json:"asked"`  // bytes that are asked of it
	Queued   int           `json:"queued"` // bytes that it waits for
	Chokes   bool          `json:"chokes"` // always false
	Choked   bool          `json:"choked"` // always false
	Stalled  bool          `json:"stalled"`
}

// Table describes all peers, oldest first.
func (m *Machine) Table() []PeerStats {
	t := make([]PeerStats, len(m.order))
	for i, r := range m.order {
		t[i] = PeerStats{
			Peer: r.id, BytesIn: r.traffic.in, BytesDup: r.traffic.duplicate, BytesOut: r.traffic.out,
			Rate: r.src.Window.Rate, RTT: r.rtt(), Asked: r.src.Pending, Queued: r.up.Queued(),
			Stalled: r.src.IsStalled(),
		}
	}
	return t
}
