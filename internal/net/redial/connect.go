package redial

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
)

const (
	// collisionTime is how quickly a dial must have failed to be tried once more.
	collisionTime = time.Second
	// retryPause is the mean pause before that retry. It is random, so that two peers do not collide again.
	retryPause = 300 * time.Millisecond
)

// Connect is the dial for a request that has no retries of its own, such as a user's command. It is Now, and Now again
// after a pause if that fails at once, or if a recently connected peer refuses.
func Connect(ctx context.Context, h host.Host, p peer.AddrInfo) error {
	began := time.Now()
	err := Now(ctx, h, p)
	switch {
	case err == nil:
		return nil
	case time.Since(began) < collisionTime:
		// It may have collided with the peer's own dial, which fails both over TCP.
		if pause(ctx) {
			return Now(ctx, h, p)
		}
	case MayBeStale(h, p.ID, err):
		ctx, cancel := context.WithTimeout(ctx, StaleRetryTime)
		defer cancel()
		if pause(ctx) && Now(ctx, h, p) == nil {
			return nil
		}
	}
	return err
}

// pause waits about retryPause, and reports whether ctx has lasted.
func pause(ctx context.Context) bool {
	return backoff.Sleep(ctx, retryPause/2+rand.N(retryPause))
}

// Now dials a peer, even if a dial of it or of its relays has failed a moment ago.
func Now(ctx context.Context, h host.Host, p peer.AddrInfo) error {
	for _, relay := range relaysOf(slices.Concat(p.Addrs, h.Peerstore().Addrs(p.ID))) {
		ClearBackoff(h, relay)
	}
	ClearBackoff(h, p.ID)
	return h.Connect(ctx, p)
}

// ClearBackoff lets the next dial try every address of a peer. A forced dial would do so too, but use no relay.
func ClearBackoff(h host.Host, p peer.ID) {
	if s, ok := h.Network().(*swarm.Swarm); ok {
		s.Backoff().Clear(p)
	}
}

// StaleRetryTime bounds the dial after a stale refusal: a pause, QUIC's head start of 2 s, and a handshake.
const StaleRetryTime = 4 * time.Second

// MayBeStale reports whether a dial's error is a refusal by a recently connected peer. The dial may then
// have joined one that was refused during an outage and still waited for other addresses: libp2p tries
// no address twice while a dial runs.
func MayBeStale(h host.Host, p peer.ID, err error) bool {
	if dialerr.Of(err) != dialerr.Refused {
		return false
	}
	protocols, _ := h.Peerstore().GetProtocols(p) // known for a minute or two after a connection; none on an error
	return len(protocols) > 0
}
