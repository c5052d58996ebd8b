package node

import (
	"context"
	"fmt"
	"iter"
	"net"
	"strings"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/service"
	"github.com/p2pnode/p2pnode/node/internal/host/p2phost"
)

// Errors of connections between programs.
var (
	// ErrRefused means that a peer does not listen under a name, or does not admit this node.
	ErrRefused = service.ErrRefused
	// ErrBusy means that a listener has 1,024 connections already, or its peer 128 from this node.
	ErrBusy = service.ErrBusy
	// ErrReset means that a connection has ended although its peer has not closed it, so data may be missing.
	ErrReset = service.ErrReset
	// ErrListening means that the node has a listener of that name already.
	ErrListening = service.ErrListening
	// ErrPeerNotFound means that no address of a peer is known, and that a lookup has found none.
	ErrPeerNotFound = service.ErrNotFound
)

// PeerAddr is the type of the addresses of [Node.Listen] and [Node.Dial]. Its field ID is the peer's, and its String is
// that ID as Dial takes it.
type PeerAddr = service.Addr

// openServices makes the listeners' and dials' part. It follows the exchange, whose limits it shares.
func (n *Node) openServices() {
	n.services = service.New(service.Options{
		Host: n.host, Check: n.checkPeer, IsOutsider: n.border.IsOutside, Locate: adapterAPI{n}.LocatePeer,
		PunchFailed: n.relays.PunchFailed, Limit: n.exchange.Limit,
	})
}

// checkPeer returns why a program may not exchange data with a peer now, or nil.
func (n *Node) checkPeer(p peer.ID) error {
	switch {
	case n.gate.Paused():
		return ErrOffline
	case n.scores.Banned(p):
		return ErrBanned
	}
	return nil
}

// Listen accepts connections that peers make with [Node.Dial] and the same name. Any peer of the network may connect,
// unless it is banned: check RemoteAddr, which is the peer's proven ID, or use the Listen of a workspace in crdt/app.
//
// The listener lasts until it or the node is closed. The error is ErrListening, ErrOffline or ErrClosed.
func (n *Node) Listen(name string) (net.Listener, error) {
	return adapterAPI{n}.ListenIn(nil, name)
}

// ListenIn is Listen for the members of a group, unless that is nil.
func (n adapterAPI) ListenIn(g service.Group, name string) (net.Listener, error) {
	return admitCall(context.Background(), n.Node, fmt.Sprintf("listen as %.80q", name), func(context.Context) (net.Listener, error) {
		if n.services == nil {
			return nil, ErrOffline
		}
		return n.services.Listen(g, name)
	})
}

// Dial connects to the listener of a name on another peer. to is the peer's ID, or a multiaddr that ends in /p2p/ID. A
// port after the ID is ignored, so the address from an http.Transport works. Dial looks the peer up if need be, and crosses
// NAT by a hole punch or a relay. ctx bounds only the dial, which takes two minutes at most.
//
// The connection is encrypted, counts against the node's Limits, and has a method CloseWrite. Pause, a ban and Close break
// it off. Errors to test for are ErrRefused, ErrBusy, ErrPeerNotFound, ErrBanned and ErrOffline.
func (n *Node) Dial(ctx context.Context, to, name string) (net.Conn, error) {
	p, err := parseDialled(to)
	if err != nil {
		return nil, fmt.Errorf("dial %.80q: %w", name, err)
	}
	return adapterAPI{n}.DialIn(ctx, nil, p, p.ID.String(), name)
}

// DialIn is Dial for a member of a group, unless that is nil. Errors call the peer by its address there.
func (n adapterAPI) DialIn(ctx context.Context, g service.Group, to peer.AddrInfo, address, name string) (net.Conn, error) {
	return admitCall(ctx, n.Node, fmt.Sprintf("dial %.80q at %s", name, address), func(ctx context.Context) (net.Conn, error) {
		if n.services == nil {
			return nil, ErrOffline
		}
		return n.services.Dial(ctx, g, to, name)
	})
}

func parseDialled(to string) (peer.AddrInfo, error) {
	if strings.HasPrefix(to, "/") {
		return p2phost.ParseAddr(to)
	}
	text, _, _ := strings.Cut(to, ":")
	id, err := peer.Decode(text)
	if err != nil {
		return peer.AddrInfo{}, fmt.Errorf("%w: %.80q is no peer ID; use the String of one", ErrAddress, to)
	}
	return peer.AddrInfo{ID: id}, nil
}

// Advertise lets peers find this node under a name, until stop is called or the node closes. It returns at once; the node
// publishes a provider record in the background, and renews it. Any peer may advertise any name.
func (n *Node) Advertise(name string) (stop func(), err error) {
	return admitCall(context.Background(), n, fmt.Sprintf("advertise %.80q", name), func(ctx context.Context) (func(), error) {
		if n.services == nil {
			return nil, ErrOffline
		}
		key, withdraw, err := n.services.Advertise(name)
		if err != nil {
			return nil, err
		}
		if err := n.dht.Provide(ctx, key); err != nil {
			withdraw()
			return nil, err
		}

		return func() {
			withdraw()
			_ = n.admit(context.Background(), "stop advertising", func(ctx context.Context) error { // after Close, the next start prunes
				n.pruneProvided(ctx, []cid.Cid{key})
				return nil
			})
		}, nil
	})
}

// Find yields the other peers that advertise a name, each once and as soon as it has answered, so near ones come first.
// It ends when all that the DHT knows of have answered or failed to; break out of the loop once you have enough. If none
// answers, it searches on for five seconds. An error comes last.
func (n *Node) Find(ctx context.Context, name string) iter.Seq2[peer.ID, error] {
	return admitSeq(ctx, n, func(ctx context.Context, yield func(peer.ID, error) bool) {
		op := fmt.Sprintf("find %.80q", name)
		if n.services == nil || n.gate.Paused() {
			yield("", opError(op, ErrOffline))
			return
		}
		n.services.Find(ctx, name, n.dht.FindProviders, func(p peer.ID, err error) bool { return yield(p, opError(op, err)) })
	})
}

// Host returns the node's libp2p host, for protocols that other libp2p programs speak too, or nil when offline. Pause and
// bans apply to it, and Limits do not. The node closes it.
func (n *Node) Host() host.Host { return n.host }
