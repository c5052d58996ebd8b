package liveness

import (
	"context"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/net/connstream"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

const (
	// abandonedID is a stream without content. Its opener has closed all earlier connections, at a time when it could not
	// say so. The peer would otherwise answer on them until a probe has timed out.
	abandonedID = "/p2pnode/abandoned/1"
	// abandonedKey marks a peer in the peerstore that is yet to be told.
	abandonedKey = "p2pnode/abandoned"
)

// CloseDead closes a connection that carries nothing any more. No other function does, so that the peer is always told
// of it when it can be reached again.
func CloseDead(h host.Host, c network.Conn) {
	_ = h.Peerstore().Put(c.RemotePeer(), abandonedKey, true) // without it the peer's probe decides
	_ = c.Close()
}

// followsAbandoned reports whether a connection is the first to its peer since one was abandoned. A relayed one does not
// count, because the peer must also start its hole punch again.
func followsAbandoned(h host.Host, fresh network.Conn) bool {
	p := fresh.RemotePeer()
	if marked, _ := h.Peerstore().Get(p, abandonedKey); marked != true {
		return false
	}
	_ = h.Peerstore().Put(p, abandonedKey, false) // it has worked before
	return !maddr.IsRelayed(fresh.RemoteMultiaddr()) && len(h.Network().ConnsToPeer(p)) == 1
}

// tellAbandoned does not wait for identify, so that it comes before the first request. Other programs refuse the stream.
func tellAbandoned(ctx context.Context, h host.Host, fresh network.Conn) {
	ctx, cancel := netpath.WithTimeout(ctx, h, fresh.RemotePeer(), silence.QuietTime)
	defer cancel()
	s, err := connstream.Open(ctx, fresh, abandonedID)
	if err != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	_ = s.Close() // it sends the protocol's name
}
