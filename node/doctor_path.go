package node

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/p2phost"
	"github.com/p2pnode/p2pnode/internal/reach"
)

// punchTime is how long two peers that have met through a relay get to punch a hole.
const punchTime = 5 * time.Second

// transport names that of an address; of a relayed one it is that to the relay.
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

// way says how the peer of a connection is reached by it.
func (n *Node) way(c network.Conn) string {
	a := c.RemoteMultiaddr()
	switch n.paths.Of(c) {
	case reach.Relayed:
		return "through relay " + relayOf(a)
	case reach.Punched:
		return "directly by " + transport(a) + ", through the routers of both"
	}
	return "directly by " + transport(a)
}

// relayOf is the relay that an address leads by.
func relayOf(a ma.Multiaddr) string {
	id, err := a.ValueForProtocol(ma.P_P2P) // the first is the relay's
	if err != nil {
		return "that is unknown"
	}
	return id
}

// meet connects to a peer, if it is not connected, and gives a relayed connection the time to become a direct one.
func (n *Node) meet(ctx context.Context, ai peer.AddrInfo) (network.Conn, error) {
	if c := n.paths.Best(ai.ID); c != nil {
		return c, nil
	}
	if err := p2phost.Dial(ctx, n.host, ai); err != nil {
		return nil, err
	}
	c := n.paths.Best(ai.ID)
	if c != nil && n.paths.Of(c) == reach.Relayed {
		n.awaitDirect(ctx, ai.ID)
		c = n.paths.Best(ai.ID)
	}
	if c == nil {
		return nil, fmt.Errorf("connection to %s ended at once", ai.ID)
	}
	return c, nil
}

// limited tells whether a peer is reached through a relay alone that carries little.
func (n *Node) limited(p peer.ID) bool {
	return n.host.Network().Connectedness(p) == network.Limited
}

// awaitDirect returns when there is a connection to the peer without a relay, or none will come soon.
func (n *Node) awaitDirect(ctx context.Context, p peer.ID) {
	ctx, cancel := context.WithTimeout(ctx, punchTime)
	defer cancel()
	news := make(chan struct{}, 1)
	watch := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if c.RemotePeer() == p {
			select {
			case news <- struct{}{}:
			default:
			}
		}
	}}
	n.host.Network().Notify(watch)
	defer n.host.Network().StopNotify(watch)
	for {
		if c := n.paths.Best(p); c == nil || n.paths.Of(c) != reach.Relayed {
			return
		}
		select {
		case <-news:
		case <-ctx.Done():
			return
		}
	}
}
