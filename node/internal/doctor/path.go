package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

// punchTime is how long two peers that have met through a relay get to punch a hole.
const punchTime = 5 * time.Second

// transport names the transport of an address; for a relayed address, the transport to the relay.
func transport(a ma.Multiaddr) string {
	for _, t := range []struct {
		code int
		name string
	}{
		{ma.P_WEBTRANSPORT, "WebTransport"}, {ma.P_WEBRTC_DIRECT, "WebRTC"}, {ma.P_QUIC_V1, "QUIC"},
		{ma.P_WS, "WebSocket"}, {ma.P_WSS, "WebSocket"}, {ma.P_TCP, "TCP"},
	} {
		if _, err := a.ValueForProtocol(t.code); err == nil {
			return t.name
		}
	}
	return "another transport"
}

// describePath describes the path of a connection.
func (d *Doctor) describePath(c network.Conn) string {
	a := c.RemoteMultiaddr()
	switch d.Paths.Of(c) {
	case nat.Relayed:
		return "through relay " + relayOf(a)
	case nat.Punched:
		return "directly over " + transport(a) + ", after hole punching"
	}
	return "directly over " + transport(a)
}

// relayOf returns the peer ID of the relay in an address.
func relayOf(a ma.Multiaddr) string {
	id, err := a.ValueForProtocol(ma.P_P2P) // the first is the relay's
	if err != nil {
		return "(unknown ID)"
	}
	return id
}

// meet connects to a peer, if it is not connected, and gives a relayed connection the time to become a direct one.
func (d *Doctor) meet(ctx context.Context, ai peer.AddrInfo) (network.Conn, error) {
	if c := d.Paths.Best(ai.ID); c != nil {
		return c, nil
	}
	if err := redial.Now(ctx, d.Host, ai); err != nil {
		return nil, err
	}
	c := d.Paths.Best(ai.ID)
	if c != nil && d.Paths.Of(c) == nat.Relayed {
		d.awaitDirect(ctx, ai.ID)
		c = d.Paths.Best(ai.ID)
	}
	if c == nil {
		return nil, fmt.Errorf("connect to %s: the connection closed immediately", ai.ID)
	}
	return c, nil
}

// limited reports whether a peer is connected only through a limited relay.
func (d *Doctor) limited(p peer.ID) bool {
	return d.Host.Network().Connectedness(p) == network.Limited
}

// awaitDirect returns when there is a connection to the peer without a relay, or none will come soon.
func (d *Doctor) awaitDirect(ctx context.Context, p peer.ID) {
	ctx, cancel := context.WithTimeout(ctx, punchTime)
	defer cancel()
	news := make(chan struct{}, 1)
	watch := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if c.RemotePeer() == p {
			notify.Send(news)
		}
	}}
	d.Host.Network().Notify(watch)
	defer d.Host.Network().StopNotify(watch)
	for {
		if c := d.Paths.Best(p); c == nil || d.Paths.Of(c) != nat.Relayed {
			return
		}
		if !notify.Wait(ctx, news) {
			return
		}
	}
}
