package swarm

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// Patience is how long a peer that owes an answer may be silent. A busy one sends a keepalive every second.
const Patience = 4 * time.Second

// remote is a connected peer. It is the fetch.Opener of its source.
type remote struct {
	m       *Machine
	id      peer.ID
	source  *fetch.Source
	links   []*link // one for each DAG
	outbox  outbox
	traffic traffic

	// Fetching from it.
	lastChannel uint32
	allowance   int  // bytes that it lets us request at a time
	deltas      bool // see frame.Features

	// Serving it.
	up       *upload.Peer
	writes   map[uint64]write // by Seq
	probe    probe
	refusals []refusal // oldest first
	loadedAt uint64    // the seq at which a DAG was last loaded for it
}

// traffic counts bytes of leaves.
type traffic struct{ in, duplicate, out int64 }

// PeerUp adds a peer, or notes how far away a known one is. It returns the opener of channels to it.
func (m *Machine) PeerUp(id peer.ID, source *fetch.Source, rtt time.Duration, near bool) fetch.Opener {
	r := m.peers[id]
	if r == nil {
		r = &remote{m: m, id: id, source: source, allowance: upload.AllowStart, probe: probe{epoch: m.Now, least: forever}}
		// Start at random, so that frames left over from an earlier connection match no new channel.
		r.lastChannel = uint32(m.Rand.Int64N(frame.ChannelMax))
		r.up, r.writes = m.uploads.Add(requester{m, r}), make(map[uint64]write)
		r.outbox.Send = func() bool { return m.flush(r) }
		m.peers[id] = r
		m.order = append(m.order, r)
	}

	r.up.Near, r.up.RTT = near, rtt
	return r
}

// PeerDown forgets a peer. The requests in both directions are void.
func (m *Machine) PeerDown(id peer.ID) {
	r := m.peers[id]
	if r == nil {
		return
	}
	delete(m.peers, id)
	r.outbox.Close()
	m.order = slices.DeleteFunc(m.order, func(o *remote) bool { return o == r })
	m.uploads.Remove(r.up)
	for _, l := range slices.Clone(r.links) {
		m.unlink(l)
	}
}

// NoteLoss records that the path to a peer loses packets without a queue.
func (m *Machine) NoteLoss(id peer.ID) {
	if r := m.peers[id]; r != nil {
		m.uploads.NoteLoss(r.up)
	}
}

func (r *remote) rtt() time.Duration { return r.source.RTT() }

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
		source := r.source.Stats()
		t[i] = PeerStats{
			Peer: r.id, BytesIn: r.traffic.in, BytesDup: r.traffic.duplicate, BytesOut: r.traffic.out,
			Rate: source.Rate, RTT: source.RTT, Asked: source.AskedSwarm, Queued: r.up.Queued(), Stalled: source.Stalled,
		}
	}
	return t
}
