package nat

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
	pb "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/pb"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-msgio/pbio"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

// Reasons for the lack of a relay reservation.
var (
	ErrOff     = errors.New("NAT traversal is disabled")
	ErrNoRelay = errors.New("the peer is not a relay")
	ErrRefused = errors.New("the relay denied the reservation")
	ErrFull    = errors.New("the relay has no free reservation slot")
)

const (
	// reserveTime bounds the dial and the request of one reservation, on a quick path.
	reserveTime = 12 * time.Second
	// A reservation is renewed after half of its time, but no sooner than renewMin.
	renewMin = 10 * time.Second
	// An end in the past, or well beyond the usual hour, suggests that the two clocks differ. The real lifetime is then
	// unknown, and the reservation is renewed after renewSkewed.
	lifeMax     = time.Hour + time.Minute
	renewSkewed = 2 * time.Minute
	// answerSizeMax is libp2p's limit for a relay's message, in bytes.
	answerSizeMax = 4096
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
	began := time.Now()
	dial, cancel := redial.Within(ctx, h, e.ID, reserveTime)
	defer cancel()
	redial.ClearBackoff(h, e.ID)
	if err := h.Connect(network.WithForceDirectDial(dial, "relay reservation"), e.AddrInfo); err != nil {
		return grant{}, netpath.Err(dial, err)
	}

	ctx, cancel = context.WithTimeout(ctx, max(reserveTime-time.Since(began), netpath.Of(h, e.ID).Timeout(silence.QuietTime)))
	defer cancel()
	conns := directConns(h.Network(), e.ID) // before the request: a later connection may be to a restarted relay
	got, err := request(ctx, h, e.ID)
	if errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}) {
		return grant{}, ErrNoRelay
	}
	if err != nil {
		return grant{}, cmp.Or(ctx.Err(), err)
	}
	g := grant{
		public:  publicAddrs(h.Peerstore().Addrs(e.ID)),
		limited: got.Limit.GetData() > 0 || got.Limit.GetDuration() > 0,
		renew:   renewal(time.Now(), time.Unix(int64(got.Reservation.GetExpire()), 0)),
		conns:   conns,
	}
	if e.named { // the user's addresses count even if they are private, or unknown to the relay
		earlier := slices.DeleteFunc(slices.Clone(e.public), func(a ma.Multiaddr) bool { return isRotated(a, g.public) })
		g.public = maddr.BrowsersLast(ma.Unique(slices.Concat(earlier, g.public)))
		g.public = g.public[:min(len(g.public), 2*relayAddrsMax)]
	}
	return g, nil
}

// isRotated reports whether current has an address with other certificates.
func isRotated(a ma.Multiaddr, current []ma.Multiaddr) bool {
	return slices.ContainsFunc(current, func(b ma.Multiaddr) bool { return !b.Equal(a) && maddr.WithoutCerts(b).Equal(maddr.WithoutCerts(a)) })
}

// request asks a connected relay for a reservation. libp2p's client.Reserve rejects one whose end has passed by this
// machine's clock, and cannot be cancelled. The voucher is ignored, since no peer is ever shown it.
func request(ctx context.Context, h host.Host, p peer.ID) (*pb.HopMessage, error) {
	s, err := h.NewStream(network.WithNoDial(ctx, "relay reservation"), p, proto.ProtoIDv2Hop)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	defer s.Close()
	if err := pbio.NewDelimitedWriter(s).WriteMsg(&pb.HopMessage{Type: pb.HopMessage_RESERVE.Enum()}); err != nil {
		return nil, fmt.Errorf("send request: %w", err)
	}
	answer := new(pb.HopMessage)
	if err := pbio.NewDelimitedReader(s, answerSizeMax).ReadMsg(answer); err != nil {
		return nil, fmt.Errorf("read response: %w", err)
	}
	switch status := answer.GetStatus(); {
	case status == pb.Status_PERMISSION_DENIED:
		return nil, ErrRefused
	case status == pb.Status_RESERVATION_REFUSED, status == pb.Status_RESOURCE_LIMIT_EXCEEDED:
		return nil, ErrFull
	case status != pb.Status_OK, answer.Reservation == nil:
		return nil, fmt.Errorf("the response has status %s and no reservation", status)
	}
	return answer, nil
}

// renewal returns when to renew a reservation, whose end is by the relay's clock.
func renewal(now, end time.Time) time.Time {
	left := end.Sub(now)
	if left <= 0 || left > lifeMax {
		return now.Add(renewSkewed)
	}
	return now.Add(max(left/2, renewMin))
}

// publicAddrs returns the direct public addresses of a relay, at most relayAddrsMax. WebSocket on port 443
// comes first, as the only one that an office's proxy lets through; then plain TCP and QUIC.
func publicAddrs(addrs []ma.Multiaddr) []ma.Multiaddr {
	addrs = ma.Unique(ma.FilterAddrs(addrs, manet.IsPublicAddr, func(a ma.Multiaddr) bool { return !maddr.IsRelayed(a) }))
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
