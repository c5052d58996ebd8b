// Package redial reconnects to lost peers: it dials past libp2p's backoff, and decides how long a dial may take
// (limits.go). Package liveness finds out that a peer is lost.
// It transfers no content and starts no lookup; its callers choose the peers.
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
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

const (
	// Pause lies between two dials of a lost peer.
	Pause = time.Second
	// dialTime bounds a silent dial. Handshakes repeat their first packet ever more rarely, so a new dial notices sooner
	// than an old one that the path is back.
	dialTime = 5 * time.Second
	// punchTime is how long a limited connection is left for hole punching: libp2p's three attempts of 5 s, and their
	// rendezvous. Only a new connection starts further ones, and only once those have ended.
	punchTime = 18 * time.Second
	// punchOfferTime replaces it for a peer that does not offer hole punching. It may still dial back, or learn its address.
	punchOfferTime = 8 * time.Second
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
	dial, cancel := Within(ctx, h, p.ID, dialTime)
	defer cancel()
	if err := Now(network.WithAllowLimitedConn(dial, "redial"), h, p); err != nil || Connected(h, p.ID) {
		return netpath.Err(dial, err)
	}
	return dialerr.ErrNoHole
}

// DialOver is Dial for a lost peer whose path is known. It awaits the peer if an answer might take longer than a Dial.
func DialOver(ctx context.Context, h host.Host, p peer.AddrInfo, path netpath.Estimate) error {
	if path.RTT > dialTime/2 {
		defer Await(h, p)()
	}
	return Dial(ctx, h, p)
}

// DropUnpunched closes the limited connections to a peer whose hole punch has failed, so that the next dial starts another.
func DropUnpunched(h host.Host, p peer.ID) {
	for _, c := range h.Network().ConnsToPeer(p) {
		if c.Stat().Limited && time.Since(c.Stat().Opened) > PunchLimit(h, p) {
			_ = c.Close() // it is of no use either way
		}
	}
}

// PunchLimit returns how long to wait for a hole punch with a peer.
func PunchLimit(h host.Host, p peer.ID) time.Duration {
	limit := punchOfferTime
	if offered, _ := h.Peerstore().SupportsProtocols(p, holepunch.Protocol); len(offered) > 0 { // none on an error
		limit = punchTime
	}
	return max(limit, handshakeTrips*netpath.Of(h, p).RTT)
}

// RelaysOf returns the first few relays that addresses lead through.
func RelaysOf(addrs []ma.Multiaddr) (relays []peer.ID) {
	for _, a := range addrs {
		if id := maddr.RelayID(a); id != "" && len(relays) < relaysMax && !slices.Contains(relays, id) {
			relays = append(relays, id)
		}
	}
	return relays
}

func relayed(c network.Conn) bool { return maddr.IsRelayed(c.RemoteMultiaddr()) }

// Unsupported reports whether a stream has failed because the peer lacks its protocol, so a retry is pointless.
func Unsupported(err error) bool { return errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}) }
