package exchange

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/pack"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

// swarmProtocols is the swarm protocol, for the code that serves bitswap's several versions too.
var swarmProtocols = []protocol.ID{frame.Protocol}

func carriesFrames(s network.Stream) bool { return s.Protocol() == frame.Protocol }

// swarmPeer is a peer that speaks the swarm protocol. Outside the loop only its streams and atomics are used.
type swarmPeer struct {
	streams
	// inControl is the peer's inbound control stream, nil before its first frame. When it ends, neither side knows
	// which frames the other has received.
	inControl  network.Stream
	main       atomic.Pointer[network.Conn] // of inControl
	depth      atomic.Int64                 // of the last swarm.PathDepth
	testing    atomic.Bool                  // see probe
	deltas     atomic.Bool                  // see frame.Features
	governor   pack.Governor
	introduced bool // it has been sent our Features
	pinged     bool
	relayed    bool // it had only relayed connections when it was added
}

func (d *driver) addSwarmPeer(p peer.ID) {
	if d.swarmPeers[p] != nil {
		return
	}
	m := &swarmPeer{streams: d.x.newStreams(p, swarmProtocols, upload.PathDepthMax), relayed: d.x.allConns(p, isRelayed)}
	m.control.ordered, m.control.main = true, &m.main
	d.swarmPeers[p] = m
}

// closeSwarmPeer ends the streams of the swarm protocol to a peer, and with them all its channels.
func (d *driver) closeSwarmPeer(p peer.ID) {
	m := d.swarmPeers[p]
	if m == nil {
		return
	}
	delete(d.swarmPeers, p)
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
}

// interrupt ends the swarm protocol with a peer that is about to speak it again.
func (d *driver) interrupt(ctx context.Context, p peer.ID) {
	d.closeSwarmPeer(p)
	d.describe(ctx, p, true)
}

// restartSwarmPeer restarts a swarm peer after a control stream broke, since frames may be missing. It waits
// rejoinDelay first, unless a direct connection has just replaced a relayed one.
func (d *driver) restartSwarmPeer(ctx context.Context, m *swarmPeer) {
	if d.swarmPeers[m.id] != m {
		return
	}
	d.interrupt(ctx, m.id)
	if m.relayed && !d.x.allConns(m.id, isRelayed) {
		d.refresh(ctx, m.id)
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

	if m := d.swarmPeers[p]; m != nil && m.inControl != nil && m.inControl != s {
		d.interrupt(ctx, p) // it has restarted, and the end of its old stream is still to come
	}
	if d.swarmPeers[p] == nil {
		d.refresh(ctx, p)
	}
	m := d.swarmPeers[p]
	if m == nil {
		d.x.spawn(func() { s.Reset() })
		return
	}
	if m.inControl == nil {
		m.main.Store(new(s.Conn()))
	}
	m.inControl = s
	switch f := f.(type) {
	case frame.Features:
		m.deltas.Store(f.Deltas)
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
	d.step(ctx, swarm.Frames{Peer: p, Frames: []frame.Frame{f}})
}

// inboundEnded handles the end of an inbound stream, which matters if it is a peer's control stream, or if this side
// has cut it off: the peer may not notice that its answers are lost.
func (d *driver) inboundEnded(ctx context.Context, p peer.ID, s network.Stream, err error) {
	if r := d.resting[p]; r != nil && r.stream == s {
		*r = rest{}
	}
	m := d.swarmPeers[p]
	if m == nil || m.inControl == nil {
		return
	}
	cutOff := errors.Is(err, errSlow) && s.Conn() == m.inControl.Conn()
	if m.inControl == s || cutOff {
		d.restartSwarmPeer(ctx, m)
	}
}

// probe asks whether a stalled peer is still there, and tests the control stream to it. The peer may have restarted the
// protocol because its own stream never reached the handler, and only a write reveals that it has reset ours.
func (d *driver) probe(ctx context.Context, p peer.ID) {
	liveness.Ask(d.x.host, p)

	m := d.swarmPeers[p]
	if m == nil || m.testing.Swap(true) {
		return
	}
	d.x.spawn(func() {
		defer m.testing.Store(false)
		_ = d.x.writeControl(ctx, m, frame.Close{Channel: 0}) // channels are numbered from 1; an error restarts the protocol
	})
}

// ping measures the round trip to a swarm peer, once. A seed has no other way to learn it, and the
// times of requests include queues.
func (d *driver) ping(ctx context.Context, m *swarmPeer) {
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

// sendFrames writes control frames.
func (d *driver) sendFrames(ctx context.Context, a swarm.Send) {
	m := d.swarmPeers[a.Peer]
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
	if !m.introduced {
		m.introduced = true
		a.Frames = slices.Insert(a.Frames, 0, frame.Frame(frame.Features{Deltas: true}))
	}
	d.x.spawn(func() {
		if d.x.writeControl(ctx, m, a.Frames...) == nil {
			d.x.post(ctx, swarm.Sent{Peer: m.id})
		}
	})
}

// writeControl writes control frames. An error restarts the swarm peer.
func (x *Exchange) writeControl(ctx context.Context, m *swarmPeer, frames ...frame.Frame) error {
	err := m.control.sendFrames(ctx, controlSize, frames...)
	if err != nil {
		x.post(ctx, func(ctx context.Context, d *driver) { d.restartSwarmPeer(ctx, m) })
	}
	return err
}
