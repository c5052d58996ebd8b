package reach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	pb "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/pb"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/multiformats/go-multistream"
)

// Reasons for the lack of a relay reservation.
var (
	ErrOff     = errors.New("NAT traversal is disabled")
	ErrNoRelay = errors.New("the peer is not a relay")
	ErrRefused = errors.New("the relay denied the reservation")
	ErrFull    = errors.New("the relay has no free reservation slot")
)

const (
	// reserveTime bounds the dial and the request of one reservation.
	reserveTime = 12 * time.Second
	// A reservation is renewed after half of its time, within these bounds: the relay's clock may be wrong.
	renewMin = 10 * time.Second
	renewMax = 30 * time.Minute
	// relayAddrsMax is how many addresses of one relay are kept and advertised.
	relayAddrsMax = 12
	// viaMax is how many relays can be named.
	viaMax = 8
)

func isRefusal(err error) bool { return errors.Is(err, ErrRefused) || errors.Is(err, ErrFull) }

// Via reserves at a relay that the user has named. From then on the host's addresses include that relay,
// even if the host is public, and it is redialled whenever it is lost. After an error nothing has changed.
// The error is ErrOff, ErrNoRelay, ErrRefused, ErrFull or that of the dial.
func (r *Relays) Via(ctx context.Context, at peer.AddrInfo) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("reserve at relay %s: %w", at.ID, err)
		}
	}()
	if r.host == nil {
		return ErrOff
	}
	r.Name(at.ID)
	asked := relay{AddrInfo: peer.AddrInfo{ID: at.ID, Addrs: BothWays(at.Addrs)}, named: true}
	asked.public = at.Addrs
	g, err := reserve(ctx, r.host, asked)
	if err != nil {
		return err
	}
	r.update(func(list roster) {
		others := slices.DeleteFunc(list.sorted(), func(e *relay) bool { return !e.named || e.ID == at.ID })
		if len(others) >= viaMax {
			err = fmt.Errorf("the limit of %d --via relays is reached; restart the node to clear them", viaMax)
			return
		}
		e := cmp.Or(list[at.ID], &asked)
		e.Addrs, e.named, list[at.ID] = ma.Unique(slices.Concat(asked.Addrs, g.public)), true, e
		list.granted(e, g, time.Now())
	})
	return err
}

// reserve dials a relay, whatever libp2p's dial backoff says, and makes or renews a reservation.
func reserve(ctx context.Context, h host.Host, e relay) (grant, error) {
	ctx, cancel := context.WithTimeout(ctx, reserveTime)
	defer cancel()
	if s, ok := h.Network().(*swarm.Swarm); ok {
		s.Backoff().Clear(e.ID)
	}
	if err := h.Connect(network.WithForceDirectDial(ctx, "relay reservation"), e.AddrInfo); err != nil {
		return grant{}, err
	}
	conns := directConns(h.Network(), e.ID) // before the request: a later connection may be to a restarted relay
	got, err := client.Reserve(ctx, cancellable{h}, peer.AddrInfo{ID: e.ID})
	if err != nil {
		return grant{}, cmp.Or(ctx.Err(), reason(err))
	}
	g := grant{
		public:  publicAddrs(h.Peerstore().Addrs(e.ID)),
		limited: got.LimitData > 0 || got.LimitDuration > 0,
		renew:   time.Now().Add(min(max(time.Until(got.Expiration)/2, renewMin), renewMax)),
		conns:   conns,
	}
	if e.named { // the user's addresses count even if they are private, or unknown to the relay
		g.public = ma.Unique(slices.Concat(e.public, g.public))
		g.public = g.public[:min(len(g.public), 2*relayAddrsMax)]
	}
	return g, nil
}

// reason translates the error of a reservation.
func reason(err error) error {
	refusal, _ := errors.AsType[client.ReservationError](err)
	switch {
	case errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}):
		return ErrNoRelay
	case refusal.Status == pb.Status_PERMISSION_DENIED:
		return ErrRefused
	case refusal.Status == pb.Status_RESERVATION_REFUSED, refusal.Status == pb.Status_RESOURCE_LIMIT_EXCEEDED:
		return ErrFull
	}
	return err
}

// publicAddrs returns the direct public addresses of a relay, at most relayAddrsMax. WebSocket on port 443
// comes first, as the only one that an office's proxy lets through; then plain TCP and QUIC.
func publicAddrs(addrs []ma.Multiaddr) []ma.Multiaddr {
	addrs = ma.Unique(ma.FilterAddrs(addrs, manet.IsPublicAddr, func(a ma.Multiaddr) bool { return !IsRelayed(a) }))
	weight := func(a ma.Multiaddr) int {
		if port, _ := a.ValueForProtocol(ma.P_TCP); port == "443" && len(a) > 2 {
			return 0
		}
		return len(a)
	}
	slices.SortStableFunc(addrs, func(a, b ma.Multiaddr) int { return weight(a) - weight(b) })
	return addrs[:min(len(addrs), relayAddrsMax)]
}

func directConns(n network.Network, p peer.ID) []network.Conn {
	return slices.DeleteFunc(n.ConnsToPeer(p), isRelayed)
}

// cancellable is a host whose streams end with their context. client.Reserve would wait a minute for an answer.
type cancellable struct{ host.Host }

// NewStream implements host.Host.
func (h cancellable) NewStream(ctx context.Context, p peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(network.WithNoDial(ctx, "relay reservation"), p, protocols...)
	if err == nil {
		context.AfterFunc(ctx, func() { _ = s.Reset() })
	}
	return s, err
}
