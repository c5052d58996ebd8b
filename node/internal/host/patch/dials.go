package patch

import (
	"cmp"
	"context"
	"io"
	"net"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"go.uber.org/fx"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// DialTime is how long an address may be silent. Lookups and fetches wait that long for each dead peer.
	DialTime = 6 * time.Second
	// connectTime replaces it for a private address, and for the first packet of TCP.
	connectTime = 5 * time.Second
)

// LimitDials replaces libp2p's fixed timeouts for handshakes with redial.Limits. A dial timeout of the caller's stays.
func LimitDials(c *libp2p.Config) error {
	chosen := c.DialTimeout
	c.DialTimeout = cmp.Or(chosen, redial.DialTimeMax)
	c.SwarmOpts = append([]swarm.Option{swarm.WithDialTimeoutLocal(c.DialTimeout)}, c.SwarmOpts...)

	newLimits := func(self peer.ID) *redial.Limits { return redial.NewLimits(c.Peerstore, self) }
	wrap := func(all []transport.Transport, limits *redial.Limits) (wrapped []transport.Transport) {
		for _, t := range all {
			wrapped = append(wrapped, &limited{t, limits, chosen})
		}
		return wrapped
	}
	newUpgrader := func(all []sec.SecureTransport, limits *redial.Limits) (transport.Upgrader, error) {
		var security []sec.SecureTransport
		for _, s := range all {
			security = append(security, negotiated{s, limits})
		}
		return upgrader.New(security, c.Muxers, c.PSK, c.ResourceManager, c.ConnectionGater, upgrader.WithAcceptTimeout(redial.DialTimeMax))
	}

	const transports = `group:"transport"`
	return c.Apply(libp2p.WithFxOption(
		fx.Provide(newLimits),
		fx.Decorate(fx.Annotate(wrap, fx.ParamTags(transports), fx.ResultTags(transports))),
		fx.Decorate(fx.Annotate(newUpgrader, fx.ParamTags(`name:"security"`))),
	))
}

// negotiated is a security transport that reports the peers that have agreed to it.
type negotiated struct {
	sec.SecureTransport
	limits *redial.Limits
}

// SecureOutbound implements sec.SecureTransport.
func (t negotiated) SecureOutbound(ctx context.Context, c net.Conn, p peer.ID) (sec.SecureConn, error) {
	t.limits.Alive(p)
	return t.SecureTransport.SecureOutbound(ctx, c, p)
}

// limited is a transport through which the host dials under redial.Limits. The host prefers DialWithUpdates, so Dial
// is left to callers with a timeout of their own.
type limited struct {
	transport.Transport
	limits *redial.Limits
	chosen time.Duration // the caller's dial timeout, or 0
}

// DialWithUpdates implements transport.DialUpdater.
func (t *limited) DialWithUpdates(ctx context.Context, a ma.Multiaddr, p peer.ID, updates chan<- transport.DialUpdate) (transport.CapableConn, error) {
	updater, reports := t.Transport.(transport.DialUpdater)
	silence := DialTime
	if manet.IsPrivateAddr(a) || (reports && maddr.IsPlainTCP(a)) {
		silence = connectTime
	}

	// TCP's head start on private addresses lasts for its handshake, once that is answered. On a slow line a second one
	// would delay it, and QUIC would win by needing fewer round trips. libp2p does the same on public addresses.
	if manet.IsPrivateAddr(a) && maddr.IsQUIC(a) {
		t.limits.Yield(ctx, a, p)
	}

	return t.limits.Dial(ctx, a, p, cmp.Or(t.chosen, silence), func(ctx context.Context, answered func()) (c transport.CapableConn, err error) {
		if !reports {
			return t.Dial(ctx, a, p)
		}

		progress, done := make(chan transport.DialUpdate, 1), make(chan struct{})
		go func() {
			defer close(done)
			c, err = updater.DialWithUpdates(ctx, a, p, progress)
		}()
		select {
		case u := <-progress:
			answered()
			select {
			case updates <- u:
			default: // it only delays the dials of other addresses
			}
		case <-done:
		}
		<-done
		return c, err
	})
}

// The following methods are optional for a transport. Without one, each does what the host would do.

func (t *limited) Resolve(ctx context.Context, a ma.Multiaddr) ([]ma.Multiaddr, error) {
	if inner, ok := t.Transport.(transport.Resolver); ok {
		return inner.Resolve(ctx, a)
	}
	return []ma.Multiaddr{a}, nil
}

func (t *limited) SkipResolve(ctx context.Context, a ma.Multiaddr) bool {
	inner, ok := t.Transport.(transport.SkipResolver)
	return ok && inner.SkipResolve(ctx, a)
}

func (t *limited) ListenOrder() int {
	if inner, ok := t.Transport.(swarm.OrderedListener); ok {
		return inner.ListenOrder()
	}
	return 0
}

func (t *limited) AddCertHashes(a ma.Multiaddr) (ma.Multiaddr, bool) {
	type hasher interface {
		AddCertHashes(ma.Multiaddr) (ma.Multiaddr, bool)
	}
	if inner, ok := t.Transport.(hasher); ok {
		return inner.AddCertHashes(a)
	}
	return a, false
}

func (t *limited) Close() error {
	if inner, ok := t.Transport.(io.Closer); ok {
		return inner.Close()
	}
	return nil
}
