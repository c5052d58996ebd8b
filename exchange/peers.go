package exchange

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

// This file tells the engine which peers are connected, and in which protocols.

// streams holds the outbound streams to a peer, in one protocol. Requests and answers have a stream of their own, so
// that they never wait behind blocks.
type streams struct {
	id            peer.ID
	control, data *streamPool
}

func (x *Exchange) newStreams(p peer.ID, protocols []protocol.ID, dataStreams int64) streams {
	s := streams{id: p, control: x.newStreamPool(p, protocols, 1), data: x.newStreamPool(p, protocols, dataStreams)}
	s.data.paced = true
	return s
}

func (s streams) close() {
	s.control.close()
	s.data.close()
}

// connected reports whether a peer is connected and not banned.
func (x *Exchange) connected(p peer.ID) bool {
	return !x.isBanned(p) && x.host.Network().Connectedness(p) == network.Connected
}

// speaks returns the first of the protocols that a connected peer speaks, or "".
func (x *Exchange) speaks(p peer.ID, protocols []protocol.ID) protocol.ID {
	if !x.connected(p) {
		return ""
	}
	if first, _ := x.host.Peerstore().FirstSupportedProtocol(p, protocols...); first != "" { // "" on an error
		return first
	}
	// Identify overwrites that list, possibly with one from before the peer's exchange started.
	for _, c := range x.host.Network().ConnsToPeer(p) {
		for _, s := range c.GetStreams() {
			if s.Stat().Direction == network.DirInbound && slices.Contains(protocols, s.Protocol()) {
				return s.Protocol()
			}
		}
	}
	return ""
}

// refresh brings a peer's streams and the engine in line with the host's current state, so a late or repeated call is
// harmless.
func (d *driver) refresh(ctx context.Context, p peer.ID) {
	x := d.x
	if version := x.speaks(p, protocols); version != "" {
		d.addBitswapPeer(p, version)
	} else {
		d.closeBitswapPeer(p)
		x.forgetInbound(p)
		delete(d.resting, p)
	}

	if d.resting[p] == nil && x.o.Links != nil && x.speaks(p, swarmProtocols) != "" {
		d.addSwarmPeer(p)
	} else {
		d.closeSwarmPeer(p)
	}
	d.describe(ctx, p, d.resting[p] != nil)
}

// describe tells the engine of the protocols for which a peer has streams.
func (d *driver) describe(ctx context.Context, p peer.ID, rejoins bool) {
	x, b := d.x, d.bitswapPeers[p]
	e := engine.Peer{ID: p, Swarm: d.swarmPeers[p] != nil, Bitswap: b != nil, Rejoins: rejoins}
	if b != nil {
		e.Caps = bitswap.Caps{BlocksOnly: b.version != wire.Protocol120, AsksOnce: x.asksOnce(p)}
	}
	if e.Swarm || e.Bitswap {
		e.RTT, e.Conns, e.Near = x.firstRTT(p), len(x.host.Network().ConnsToPeer(p)), x.allConns(p, x.isNear)
		e.Preferred, e.Score = x.prefers(p), x.o.Score(p)
	}
	d.step(ctx, e)
}

// connClosed renews both wantlists if a peer has outlived one of its connections. It may have restarted.
func (d *driver) connClosed(ctx context.Context, c network.Conn) {
	p := c.RemotePeer()
	d.endRest(ctx, p) // the connection's end explains that of the streams
	b := d.bitswapPeers[p]
	if b == nil || !d.x.connected(p) {
		return
	}
	// The end of a hole punch is no restart, and boxo would take 30 s to repeat its wants.
	if !isRelayed(c) || d.x.allConns(p, isRelayed) {
		d.step(ctx, bitswap.ConnDown{Peer: p, Conn: c.ID()})
	}
	if b.control.uses(c) {
		d.step(ctx, bitswap.Resend{Peer: p})
	}
	d.resendLost(ctx, c)
	d.refresh(ctx, p) // it may be near now
}

// postSoon posts an event after rejoinDelay.
func (d *driver) postSoon(ctx context.Context, event any) {
	d.x.spawn(func() {
		if backoff.Sleep(ctx, rejoinDelay) {
			d.x.post(ctx, event)
		}
	})
}
