package p2phost

import (
	"context"
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/node/internal/host/patch"
)

// Rejection returns an error if a peer has closed the connection that h.Connect has just reported. A QUIC listener applies
// its filters and bans only after the handshake. Connect waits for identify and so for that verdict, but drops the
// error. Opening a stream brings it back without a round trip.
func Rejection(ctx context.Context, h host.Host, p peer.ID) error {
	const reason = "confirm connection"
	s, err := h.Network().NewStream(network.WithNoDial(network.WithAllowLimitedConn(ctx, reason), reason), p)
	if err == nil {
		defer s.Reset()
		if maddr.IsBrowser(s.Conn().RemoteMultiaddr()) { // these end their streams before the connection, so only an answer counts
			_ = s.SetDeadline(time.Now().Add(netpath.Of(h, p).Timeout(patch.DialTime))) // it fails only with the stream
			err = multistream.SelectProtoOrFail(protocol.ID(ping.ID), s)
		}
	}

	if ctx.Err() != nil || redial.Unsupported(err) || errors.Is(err, network.ErrResourceLimitExceeded) {
		return nil // the peer has rejected nothing
	}
	return err
}
