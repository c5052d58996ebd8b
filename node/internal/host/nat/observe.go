package nat

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	pb "github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	"github.com/libp2p/go-msgio/pbio"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// observedTime is how long an observed address is trusted. It is less than punchTime, so that
	// the attempt after a failed punch asks again.
	observedTime = 4 * time.Second
	// observeWait is how long a punch waits for a new observation.
	observeWait = time.Second
	// identifySizeMax is libp2p's limit for an identify message, in bytes.
	identifySizeMax = 8 << 10
)

// observer learns the host's current public address of one transport from a relay. libp2p knows only that of the
// transport which has reached the relay, and the other peer of a punch may lack this one. A QUIC connection also survives
// a new address of the NAT, and both of its ends keep reporting the old one; only a new handshake shows the new one.
type observer struct {
	isOwn func(ma.Multiaddr) bool // selects the transport

	mu     sync.Mutex
	began  time.Time          // of the last observation
	done   chan struct{}      // closed when that has ended
	cancel context.CancelFunc // ends it
	seen   []ma.Multiaddr     // its result: one address or none
}

// refresh starts an observation by a relay, unless a recent one exists. It returns a channel that is closed when the result is there.
func (o *observer) refresh(n network.Network, relay peer.ID) <-chan struct{} {
	at := o.relayAddr(n, relay)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.done != nil && time.Since(o.began) < observedTime {
		return o.done
	}
	if at == nil {
		o.seen = nil
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), redial.AsideTime)
	done := make(chan struct{})
	o.began, o.done, o.cancel = time.Now(), done, cancel
	go func() {
		defer close(done)
		defer cancel()
		// After an error the punch goes on with the addresses that are known.
		if a, err := observe(ctx, n, relay, at); err == nil && manet.IsPublicAddr(a) && o.isOwn(a) {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.seen = []ma.Multiaddr{a}
		}
	}()
	return done
}

// relayAddr returns the address at which to ask a relay. It is nil if the relay has none on the internet,
// or if libp2p's own observation is current.
func (o *observer) relayAddr(n network.Network, relay peer.ID) ma.Multiaddr {
	for _, c := range directConns(n, relay) {
		at := c.RemoteMultiaddr()
		mayHaveMoved := maddr.IsPlainQUIC(at) && time.Since(c.Stat().Opened) >= observedTime
		switch {
		case !manet.IsPublicAddr(at):
		case o.isOwn(at) && mayHaveMoved:
			return at
		case o.isOwn(at):
			return nil
		default:
			addrs := n.Peerstore().Addrs(relay)
			if i := slices.IndexFunc(addrs, func(a ma.Multiaddr) bool { return o.isOwn(a) && a[0].Equal(&at[0]) }); i >= 0 {
				return addrs[i]
			}
		}
	}
	return nil
}

// await returns the latest observation. It starts a new one if that is old, and waits for it no longer than timeout.
func (o *observer) await(n network.Network, relay peer.ID, timeout time.Duration) []ma.Multiaddr {
	if done := o.refresh(n, relay); done != nil {
		backoff.SleepUnless(done, timeout)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.seen
}

// close ends the running observation.
func (o *observer) close() {
	o.mu.Lock()
	done, cancel := o.done, o.cancel
	o.mu.Unlock()
	if done != nil {
		cancel()
		<-done
	}
}

// observe opens a new connection to a peer, and returns the source address that the peer reports by identify.
func observe(ctx context.Context, n network.Network, p peer.ID, at ma.Multiaddr) (ma.Multiaddr, error) {
	side, err := redial.Aside(ctx, n, p, at)
	if err != nil {
		return nil, err
	}
	defer side.Close()
	defer context.AfterFunc(ctx, func() { _ = side.Close() })()
	s, err := side.OpenStream(ctx)
	if err != nil {
		return nil, fmt.Errorf("open identify stream: %w", err)
	}
	var m pb.Identify
	if err := pbio.NewDelimitedReader(multistream.NewMSSelect(s, identify.ID), identifySizeMax).ReadMsg(&m); err != nil {
		return nil, fmt.Errorf("read identify message: %w", err)
	}
	return ma.NewMultiaddrBytes(m.ObservedAddr)
}
