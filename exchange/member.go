package exchange

import (
	"context"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/p2pnode/p2pnode/exchange/frame"
	"github.com/p2pnode/p2pnode/exchange/skeleton"
	"github.com/p2pnode/p2pnode/exchange/swarm"
)

// swarmProtocols are what members of swarms speak.
var swarmProtocols = []protocol.ID{frame.Protocol}

// member is a peer that speaks the swarm protocol.
type member struct {
	id      peer.ID
	control *outStream // frames on it are heard in order, or it breaks
	data    *streamPool
	// heard is the stream of the peer's control frames, nil before the first. When it ends
	// neither side knows what the other has heard. It is touched by the loop only.
	heard network.Stream
	// measured says that the round trip time is known, or being measured; the same holds for it.
	measured bool
	relayed  bool // when it became a member only a relay led to it

	mu       sync.Mutex // guards channels
	channels map[uint32]*reception
}

// reception is what comes in on a channel that this side has opened.
type reception struct {
	key swarm.Key

	mu     sync.Mutex // guards the following fields
	walk   *skeleton.Walk
	leaves []cid.Cid     // nil while they are not known
	pushes bool          // leaves may come before
	early  []frame.Block // these
	credit int           // bytes of them that may still come
}

func newMember(p peer.ID) *member {
	m := &member{id: p, control: newOutStream(swarmProtocols), data: newStreamPool(swarmProtocols), channels: make(map[uint32]*reception)}
	m.control.ordered = true
	return m
}

func (m *member) close() {
	m.control.close()
	m.data.close()
}

// reception returns the state of an open channel, or nil.
func (m *member) reception(channel uint32) *reception {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.channels[channel]
}

// expect notes which channels are open once the peer has heard these frames. leaves are
// those of a DAG that are known.
func (m *member) expect(frames []frame.Frame, leaves func(key swarm.Key) []cid.Cid) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range frames {
		switch f := f.(type) {
		case frame.Open:
			key := swarm.NewKey(f.Root, f.Stops)
			r := &reception{key: key, leaves: leaves(key)}
			if f.Nodes {
				r.walk, r.pushes, r.credit = skeleton.New(f.Root, f.Stops...), true, f.Credit
			}
			m.channels[f.Channel] = r
		case frame.Close:
			delete(m.channels, f.Channel)
		}
	}
}

// over forgets a channel if the frame says that the peer has ended it.
func (m *member) over(f frame.Frame) {
	if end, ok := f.(frame.End); ok {
		m.mu.Lock()
		delete(m.channels, end.Channel)
		m.mu.Unlock()
	}
}

// learn tells the receptions of a DAG its leaves.
func (m *member) learn(key swarm.Key, leaves []cid.Cid) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.channels {
		if r.key == key {
			r.mu.Lock()
			r.leaves = leaves
			r.mu.Unlock()
		}
	}
}

// member returns the swarm peer with the ID, or nil.
func (x *Exchange) member(p peer.ID) *member {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.members[p]
}

// join makes a peer a member if it speaks the protocol, and drops one that does no more.
func (d *driver) join(ctx context.Context, p peer.ID) {
	x := d.x
	up := x.speaksSwarm(p)
	switch _, known := x.members[p]; {
	case up:
		if !known {
			x.mu.Lock()
			m := newMember(p)
			m.relayed = x.relayed(p)
			x.members[p] = m
			x.mu.Unlock()
			d.dropBitswapPeer(ctx, p)
		}
		d.stepSwarm(ctx, swarm.PeerUp{Peer: p, RTT: x.host.Peerstore().LatencyEWMA(p), Near: x.near(p)})
	case known:
		d.leave(ctx, p)
	}
}

func (x *Exchange) speaksSwarm(p peer.ID) bool {
	if x.o.Links == nil || x.isBanned(p) || x.host.Network().Connectedness(p) != network.Connected {
		return false
	}
	first, err := x.host.Peerstore().FirstSupportedProtocol(p, swarmProtocols...)
	return err == nil && first != ""
}

// leave forgets a member, and all that is under way with it.
func (d *driver) leave(ctx context.Context, p peer.ID) {
	x := d.x
	m := x.members[p]
	if m == nil {
		return
	}
	x.mu.Lock()
	delete(x.members, p)
	x.mu.Unlock()
	heard := m.heard
	x.spawn(func() {
		m.close()
		if heard != nil {
			heard.Reset()
		}
	})
	d.stepSwarm(ctx, swarm.PeerDown{Peer: p})
}

// lost restarts a member after a control stream broke, since frames may be missing. It waits
// rejoinDelay first, unless a direct connection has just replaced a relayed one.
func (d *driver) lost(ctx context.Context, m *member) {
	d.leave(ctx, m.id)
	if m.relayed && !d.x.relayed(m.id) {
		d.later(func() { d.refresh(ctx, m.id) })
		return
	}
	d.x.refreshSoon(ctx, m.id)
}

// refreshSoon looks after a while whether a peer can be talked to.
func (x *Exchange) refreshSoon(ctx context.Context, p peer.ID) {
	x.spawn(func() {
		pause := time.NewTimer(rejoinDelay)
		defer pause.Stop()
		select {
		case <-pause.C:
			x.post(ctx, refresh{p})
		case <-ctx.Done():
		}
	})
}

// measure pings a member once it shares a DAG. A seed has no other way to learn the round trip,
// and the times of requests include queues.
func (d *driver) measure(ctx context.Context, m *member, f frame.Frame) {
	switch f.(type) {
	case frame.Open, frame.Have:
	default:
		return
	}
	if m.measured {
		return
	}
	m.measured = true
	x := d.x
	x.spawn(func() {
		ctx, cancel := context.WithTimeout(ctx, pingTime)
		defer cancel()
		if r := <-ping.Ping(ctx, x.host, m.id); r.Error != nil {
			x.log.Debug("ping", "peer", m.id, "err", r.Error)
			return
		}
		x.post(ctx, refresh{m.id}) // the host has noted it
	})
}

// sendFrames writes control frames.
func (d *driver) sendFrames(ctx context.Context, a swarm.Send) {
	x := d.x
	if g := d.bitswapPeers[a.Peer]; g != nil {
		d.tellBitswapPeer(ctx, g, a.Frames)
		return
	}
	m := x.members[a.Peer]
	if m == nil {
		return
	}
	m.expect(a.Frames, d.swarm.Leaves)
	for _, f := range a.Frames {
		if _, ok := f.(frame.Have); ok {
			x.gave(a.Peer, openMiss)
		}
	}
	x.spawn(func() {
		if x.writeFrames(ctx, m, a.Frames...) == nil {
			x.post(ctx, swarm.Sent{Peer: m.id})
		}
	})
}

// writeFrames writes control frames to a member. After an error all that is under way with it
// begins anew.
func (x *Exchange) writeFrames(ctx context.Context, m *member, frames ...frame.Frame) error {
	_, err := x.write(ctx, m.id, m.control, controlSize, func(s *stream) error { return s.frames.Write(frames...) })
	if err != nil {
		x.log.Debug("send frames", "peer", m.id, "err", err)
		x.post(ctx, broken{m})
	}
	return err
}
