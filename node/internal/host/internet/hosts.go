package internet

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"
)

var errOutsider = errors.New("open stream: the peer is outside this node's network")

// Inside returns the host for the DHT and gossip of the node's network. It exchanges no stream with an outsider and
// has no address at a public relay. These protocols hear of peers from insiders only, so a peer that they dial is
// admitted.
func (b *Border) Inside(h host.Host) host.Host { return inside{h, b} }

type inside struct {
	host.Host
	border *Border
}

// Addrs implements host.Host.
func (h inside) Addrs() []ma.Multiaddr { return h.border.Own(h.Host.Addrs()) }

// Connect implements host.Host.
func (h inside) Connect(ctx context.Context, p peer.AddrInfo) error {
	h.border.Admit(p.ID)
	return h.Host.Connect(ctx, p)
}

// NewStream implements host.Host.
func (h inside) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	if h.border.excluded(p) {
		return nil, errOutsider
	}
	s, err := h.Host.NewStream(ctx, p, ids...)
	if err == nil && h.border.Outsider(p) { // known only now that the peer is identified
		_ = s.Reset()
		return nil, errOutsider
	}
	return s, err
}

// SetStreamHandler implements host.Host.
func (h inside) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, h.guard(handle))
}

// SetStreamHandlerMatch implements host.Host.
func (h inside) SetStreamHandlerMatch(id protocol.ID, match func(protocol.ID) bool, handle network.StreamHandler) {
	h.Host.SetStreamHandlerMatch(id, match, h.guard(handle))
}

func (h inside) guard(handle network.StreamHandler) network.StreamHandler {
	return func(s network.Stream) {
		if h.border.IsOutside(s.Conn()) {
			_ = s.Reset()
			return
		}
		handle(s)
	}
}

// IsOutside is Outsider for the peer of a connection, once that is identified. A member's first stream may be faster than
// identify, which has a time limit.
func (b *Border) IsOutside(c network.Conn) bool {
	if !b.Outsider(c.RemotePeer()) {
		return false
	}
	if ids, ok := b.host.(interface{ IDService() identify.IDService }); ok {
		<-ids.IDService().IdentifyWait(c)
	}
	return b.Outsider(c.RemotePeer())
}

// outside is the host of the public side. A peer that it dials becomes an outsider.
type outside struct {
	host.Host
	border *Border
}

// Connect implements host.Host.
func (h outside) Connect(ctx context.Context, p peer.AddrInfo) error {
	h.excludeIfUnconnected(p.ID)
	return h.Host.Connect(ctx, p)
}

// NewStream implements host.Host.
func (h outside) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	h.excludeIfUnconnected(p)
	return h.Host.NewStream(ctx, p, ids...)
}

func (h outside) excludeIfUnconnected(p peer.ID) {
	if len(h.Network().ConnsToPeer(p)) == 0 {
		h.border.exclude(p)
	}
}

// client is a host that takes no streams, so its DHT is never a server and leaves the handlers of the node's alone.
type client struct{ host.Host }

// SetStreamHandler implements host.Host.
func (client) SetStreamHandler(protocol.ID, network.StreamHandler) {}

// RemoveStreamHandler implements host.Host.
func (client) RemoveStreamHandler(protocol.ID) {}
