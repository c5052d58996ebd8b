package exchange

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

// swarmProtocols is the swarm protocol, for the code that serves bitswap's several versions too.
var swarmProtocols = []protocol.ID{frame.Protocol}

func carriesFrames(s network.Stream) bool { return s.Protocol() == frame.Protocol }

// member is a peer that speaks the swarm protocol. Outside the loop only its streams and atomics are used.
type member struct {
	*remote
	// inControl is the peer's inbound control stream, nil before its first frame. When it ends, neither side knows
	// which frames the other has received.
	inControl network.Stream
	main      atomic.Pointer[network.Conn] // of inControl
	depth     atomic.Int64                 // of the last swarm.PathDepth
	pinged    bool
	relayed   bool // it had only relayed connections when it was added
}

// addMember makes a peer a member if it speaks the swarm protocol. Otherwise it drops the peer's
// membership and returns nil.
func (d *driver) addMember(ctx context.Context, p peer.ID) *member {
	x := d.x
	if x.o.Links == nil || x.speaks(p, swarmProtocols) == "" {
		d.dropMember(ctx, p)
		return nil
	}
	m, rtt := d.members[p], x.host.Peerstore().LatencyEWMA(p)
	if m == nil {
		rtt = x.firstRTT(p)
		m = &member{remote: x.newRemote(p, swarmProtocols, upload.PathDepthMax), relayed: x.allConns(p, isRelayed)}
		m.control.ordered, m.control.main = true, &m.main
		d.members[p] = m
		d.dropBitswapPeer(ctx, p)
	}
	conns := len(x.host.Network().ConnsToPeer(p))
	d.stepSwarm(ctx, swarm.PeerUp{Peer: p, Conns: conns, RTT: rtt, Near: x.allConns(p, x.isNear), Preferred: x.prefers(p)})
	return m
}

// dropMember forgets a member, and ends all transfers with it.
func (d *driver) dropMember(ctx context.Context, p peer.ID) {
	m := d.members[p]
	if m == nil {
		return
	}
	delete(d.members, p)
	d.x.spawn(func() {
		m.close()
		if m.inControl != nil {
			m.inControl.Reset()
		}
	})
	for id, r := range d.x.receptions {
		if id.peer == p {
			d.keepWalk(p, r)
			d.x.closeChannel(id)
		}
	}
	d.stepSwarm(ctx, swarm.PeerDown{Peer: p})
}

// restartMember restarts a member after a control stream broke, since frames may be missing. It waits
// rejoinDelay first, unless a direct connection has just replaced a relayed one.
func (d *driver) restartMember(ctx context.Context, m *member) {
	if d.members[m.id] != m {
		return
	}
	d.dropMember(ctx, m.id)
	if m.relayed && !d.x.allConns(m.id, isRelayed) {
		d.later(func() { d.refresh(ctx, m.id) })
	} else {
		d.beginRest(ctx, m.id)
	}
}

// receiveControl handles a control frame that came on s.
func (d *driver) receiveControl(ctx context.Context, p peer.ID, s network.Stream, f frame.Frame) {
	if s.Conn().IsClosed() {
		return // the frame belongs to a connection that has ended
	}
	if d.resting[p] != nil {
		d.hold(ctx, p, s, f)
		return
	}

	if m := d.members[p]; m != nil && m.inControl != nil && m.inControl != s {
		d.dropMember(ctx, p) // it has restarted, and the end of its old stream is still to come
	}
	m := d.addMember(ctx, p)
	if m == nil {
		d.x.spawn(func() { s.Reset() })
		return
	}
	if m.inControl == nil {
		m.main.Store(new(s.Conn()))
	}
	m.inControl = s
	switch f := f.(type) {
	case frame.Close:
		d.stopWrites(channelID{p, f.Channel})
	case frame.Cancel:
		d.skipLeaves(channelID{p, f.Channel}, f.Ranges)
	case frame.End:
		d.x.closeChannel(channelID{p, f.Channel})
	case frame.Open:
		d.hearOpen(p, f)
		d.ping(ctx, m)
	case frame.Have:
		d.ping(ctx, m)
	}
	d.stepSwarm(ctx, swarm.Frames{Peer: p, Frames: []frame.Frame{f}})
}

// inboundEnded handles the end of an inbound stream, which matters if it is a peer's control stream, or if this side
// has cut it off: the peer may not notice that its answers are lost.
func (d *driver) inboundEnded(ctx context.Context, p peer.ID, s network.Stream, err error) {
	if r := d.resting[p]; r != nil && r.stream == s {
		*r = rest{}
	}
	m := d.members[p]
	if m == nil || m.inControl == nil {
		return
	}
	cutOff := errors.Is(err, errSlow) && s.Conn() == m.inControl.Conn()
	if m.inControl == s || cutOff {
		d.restartMember(ctx, m)
	}
}

// checkControl tests the control stream to a member that has stalled before its first frame. The member may have
// restarted because its own stream never reached the handler, and only a write reveals that it has reset ours.
func (d *driver) checkControl(ctx context.Context, p peer.ID) {
	m := d.members[p]
	if m == nil || m.inControl != nil {
		return
	}

	// Channels are numbered from 1, so this frame has no effect. A second Ping would count as a second proof of the path.
	d.x.spawn(func() { _ = d.x.writeControl(ctx, m, frame.Close{Channel: 0}) }) // an error restarts the member
}

// ping measures the round trip to a member, once. A seed has no other way to learn it, and the
// times of requests include queues.
func (d *driver) ping(ctx context.Context, m *member) {
	if m.pinged {
		return
	}
	m.pinged = true
	d.async(ctx, func() any {
		ctx, cancel := netpath.WithTimeout(ctx, d.x.host, m.id, answerTime)
		defer cancel()
		if r := <-ping.Ping(ctx, d.x.host, m.id); r.Error != nil {
			d.x.log.Debug("ping", "peer", m.id, "err", r.Error)
			return nil
		}
		return refresh{m.id} // the peerstore now has the round trip
	})
}

// sendFrames writes the swarm machine's control frames.
func (d *driver) sendFrames(ctx context.Context, a swarm.Send) {
	if bp := d.bitswapPeers[a.Peer]; bp != nil {
		d.sendToBitswapPeer(ctx, bp, a.Frames)
		return
	}
	m := d.members[a.Peer]
	if m == nil {
		return
	}
	for i, f := range a.Frames {
		switch f := f.(type) {
		case frame.Open:
			a.Frames[i] = d.openChannel(m.id, f)
		case frame.Close:
			d.x.closeChannel(channelID{m.id, f.Channel})
		case frame.Have:
			d.x.refundMisses(m.id, openMiss)
		}
	}
	d.x.spawn(func() {
		if d.x.writeControl(ctx, m, a.Frames...) == nil {
			d.x.post(ctx, swarm.Sent{Peer: m.id})
		}
	})
}

// writeControl writes control frames. An error restarts the member.
func (x *Exchange) writeControl(ctx context.Context, m *member, frames ...frame.Frame) error {
	err := m.control.sendFrames(ctx, controlSize, frames...)
	if err != nil {
		x.post(ctx, func(ctx context.Context, d *driver) { d.restartMember(ctx, m) })
	}
	return err
}
