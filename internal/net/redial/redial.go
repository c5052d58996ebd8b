// Package redial reconnects to lost peers: it detects half-open connections by probing, closes them, and dials past
// libp2p's backoff. It transfers no content and starts no lookup; its callers choose the peers.
//
// Invariant: a connection is closed as dead only if nothing has arrived on it since an unanswered probe began.
package redial

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	// Pause lies between two dials of a lost peer.
	Pause = time.Second
	// DialTimeMax bounds a dial on the slowest line. A node's host gives up a silent address much sooner.
	DialTimeMax = time.Minute
	// dialTime bounds a dial. Handshakes repeat their first packet ever more rarely, so a new dial notices sooner
	// than an old one that the path is back.
	dialTime = 5 * time.Second
	// punchTime is how long a limited connection is left for hole punching. Only a new one starts another punch.
	punchTime = 10 * time.Second
	// relaysMax is how many relays of one peer are probed or redialled: the peer chooses its addresses.
	relaysMax = 4
)

// Connected reports whether a connection to a peer can carry data, which one through a limited relay cannot.
func Connected(h host.Host, p peer.ID) bool {
	return h.Network().Connectedness(p) == network.Connected
}

// Dial makes one attempt to connect to a peer, at the given addresses and those that the host knows. The error is
// dialerr.ErrNoHole while only a limited relay leads to the peer.
func Dial(ctx context.Context, h host.Host, p peer.AddrInfo) error {
	if Connected(h, p.ID) {
		return nil
	}
	DropUnpunched(h, p.ID)
	dial, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	if err := Now(network.WithAllowLimitedConn(dial, "redial"), h, p); err != nil || Connected(h, p.ID) {
		return err
	}
	return dialerr.ErrNoHole
}

// DropUnpunched closes the limited connections to a peer whose hole punch has failed, so that the next dial starts another.
func DropUnpunched(h host.Host, p peer.ID) {
	for _, c := range h.Network().ConnsToPeer(p) {
		if c.Stat().Limited && time.Since(c.Stat().Opened) > punchTime {
			_ = c.Close() // it is of no use either way
		}
	}
}

func relaysOf(addrs []ma.Multiaddr) (relays []peer.ID) {
	for _, a := range addrs {
		if id := maddr.RelayID(a); id != "" && len(relays) < relaysMax && !slices.Contains(relays, id) {
			relays = append(relays, id)
		}
	}
	return relays
}

// Unsupported reports whether a stream has failed because the peer lacks its protocol, so a retry is pointless.
func Unsupported(err error) bool { return errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}) }
