package redial

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
)

const (
	// collisionTime is how quickly a dial must have failed to be tried once more.
	collisionTime = time.Second
	// retryPause is the mean pause before that retry. It is random, so that two peers do not collide again.
	retryPause = 300 * time.Millisecond
)

// Connect is the dial for a request that has no retries of its own, such as a user's command: Now, under Twice.
func Connect(ctx context.Context, h host.Host, p peer.AddrInfo) error {
	return Twice(ctx, h, p.ID, func(ctx context.Context) error { return Now(ctx, h, p) })
}

// Twice calls dial, and once more after a pause if the failure may say nothing about the peer.
func Twice(ctx context.Context, h host.Host, p peer.ID, dial func(context.Context) error) error {
	began := time.Now()
	err := dial(ctx)
	switch {
	case err == nil, errors.Is(err, swarm.ErrNoAddresses):
		return err
	case time.Since(began) < collisionTime:
		// It may have collided with the peer's own dial, which fails both over TCP, or met libp2p's backoff.
	case mayBeStale(h, p, err):
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, staleRetryTime)
		defer cancel()
	default:
		return err
	}

	if !pause(ctx) {
		return err
	}
	ClearBackoff(h, p)
	if again := dial(ctx); again == nil || ctx.Err() == nil {
		return again
	}
	return err // the second dial was cut short, and names no cause
}

// pause waits about retryPause, and reports whether ctx has lasted.
func pause(ctx context.Context) bool {
	return backoff.Sleep(ctx, retryPause/2+rand.N(retryPause))
}

// Now dials a peer, even if a dial of it or of its relays has failed a moment ago.
func Now(ctx context.Context, h host.Host, p peer.AddrInfo) error {
	for _, relay := range RelaysOf(slices.Concat(p.Addrs, h.Peerstore().Addrs(p.ID))) {
		ClearBackoff(h, relay)
	}
	ClearBackoff(h, p.ID)
	return h.Connect(ctx, p)
}

// ClearBackoff lets the next dial try every address of a peer. A forced dial would do so too, but use no relay.
func ClearBackoff(h host.Host, p peer.ID) {
	if s, ok := h.Network().(interface{ Backoff() *swarm.DialBackoff }); ok {
		s.Backoff().Clear(p)
	}
}

// AsideTime is how long a dial by Aside may take on a quick path.
const AsideTime = 3 * time.Second

// Aside makes a connection that the host does not learn of. The error is errors.ErrUnsupported if no transport can dial
// the address.
func Aside(ctx context.Context, n network.Network, p peer.ID, at ma.Multiaddr) (transport.CapableConn, error) {
	type dialer interface {
		TransportForDialing(ma.Multiaddr) transport.Transport
	}
	if d, ok := n.(dialer); ok {
		if t := d.TransportForDialing(at); t != nil {
			return t.Dial(ctx, at, p)
		}
	}
	return nil, fmt.Errorf("dial %s: %w", at, errors.ErrUnsupported)
}

// staleRetryTime bounds the dial after a stale refusal: a pause, QUIC's head start of 2 s, and a handshake.
const staleRetryTime = 4 * time.Second

// mayBeStale reports whether a dial's error is a refusal by a recently connected peer. The dial may then
// have joined one that was refused during an outage and still waited for other addresses: libp2p tries
// no address twice while a dial runs.
func mayBeStale(h host.Host, p peer.ID, err error) bool {
	if dialerr.Of(err) != dialerr.Refused {
		return false
	}
	protocols, _ := h.Peerstore().GetProtocols(p) // known for a minute or two after a connection; none on an error
	return len(protocols) > 0
}
