package p2phost

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// ErrAddress means an address without a peer ID, or one that is no multiaddr.
var ErrAddress = errors.New("not a multiaddr with /p2p/ID")

const (
	// connectAgainMax is how quickly a dial must have failed to be tried once more.
	connectAgainMax = time.Second
	// connectPause is roughly the pause before that retry.
	connectPause = 300 * time.Millisecond
)

// Dial dials a peer now, whatever its dial backoff and that of its relays.
func Dial(ctx context.Context, h host.Host, ai peer.AddrInfo) error {
	// The caller wants a dial now, even if a background dial failed a moment ago.
	if s, ok := h.Network().(*swarm.Swarm); ok {
		s.Backoff().Clear(ai.ID)
		for _, a := range slices.Concat(ai.Addrs, h.Peerstore().Addrs(ai.ID)) {
			if relay := maddr.RelayID(a); relay != "" {
				s.Backoff().Clear(relay)
			}
		}
	}
	return h.Connect(ctx, ai)
}

// Connect is Dial, once more after a pause if it fails at once, or if a recently connected peer refuses.
func Connect(ctx context.Context, h host.Host, ai peer.AddrInfo) error {
	began := time.Now()
	err := Dial(ctx, h, ai)
	switch {
	case err == nil:
		return nil
	case time.Since(began) < connectAgainMax:
		// It may have collided with the peer's own dial, which fails both over TCP.
		if pause(ctx) {
			return Dial(ctx, h, ai)
		}
	case redial.MayBeStale(h, ai.ID, err):
		ctx, cancel := context.WithTimeout(ctx, redial.StaleRetryTime)
		defer cancel()
		if pause(ctx) && Dial(ctx, h, ai) == nil {
			return nil
		}
	}
	return err
}

// pause waits about connectPause, and reports whether ctx has lasted.
func pause(ctx context.Context) bool {
	return backoff.Sleep(ctx, connectPause/2+rand.N(connectPause))
}

// ParseAddr reads a multiaddr with /p2p/ID. The error is ErrAddress.
func ParseAddr(text string) (peer.AddrInfo, error) {
	ai, err := peer.AddrInfoFromString(text)
	if err != nil {
		return peer.AddrInfo{}, fmt.Errorf("parse address %q: %w: %w", text, ErrAddress, err)
	}
	return *ai, nil
}

// ParseAddrs reads multiaddrs with /p2p/ID, and merges those of one peer.
func ParseAddrs(texts []string) ([]peer.AddrInfo, error) {
	var list []peer.AddrInfo
	for _, text := range texts {
		ai, err := ParseAddr(text)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(list, func(x peer.AddrInfo) bool { return x.ID == ai.ID })
		if i < 0 {
			list = append(list, ai)
		} else {
			list[i].Addrs = append(list[i].Addrs, ai.Addrs...)
		}
	}
	return list, nil
}
