// Package p2phost builds a node's libp2p host: transports, listeners, the resource manager's limits, connection gating,
// NAT traversal and dialling. It also estimates clock skew and sets the peer score penalty of each fault.
//
// It implements none of the node's protocols: the DHT, the exchange and gossip run on its host.
//
// Invariant: a host is not created if a port that the caller named is in use, so no transport is lost silently.
package p2phost

import (
	"log/slog"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"

	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
	"github.com/p2pnode/p2pnode/node/internal/host/multipath"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/pause"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
)

// Options says how to make a host. The zero value listens on free ports of all interfaces.
type Options struct {
	// Listen holds the multiaddrs to listen on. Default (nil): TCP and QUIC on all interfaces.
	Listen []string
	// PreferDefaultPort has a nil Listen try DefaultPort before any free port.
	PreferDefaultPort bool
	// NoBrowsers keeps the host from adding WebTransport and WebRTC-direct to its QUIC listeners.
	NoBrowsers bool
	// CertClock rotates the certificates of WebTransport. Default: libp2p's timer.
	CertClock *CertClock
	// Announce holds multiaddrs to advertise besides those that the host finds itself.
	Announce []string
	// Hidden addresses are never advertised, and Refused ones are neither dialled nor accepted.
	Hidden, Refused addrfilter.List
	// Bootstrap holds the multiaddrs that the node joins by. If one is private, private addresses are advertised.
	Bootstrap []string
	// PSK is the key (32 bytes) of a private network. It restricts the host to TCP.
	PSK []byte
	// NoNATTraversal turns off relay reservations and hole punching.
	NoNATTraversal bool
	// Relay makes room for a relay's connections, and answers AutoNAT.
	Relay bool
	// PortMapping asks the router to forward a port, by UPnP or NAT-PMP.
	PortMapping bool
	// Watermarks bound the connections.
	Watermarks Watermarks
	// Multipath supplies the transports for TCP and QUIC. Default: libp2p's own.
	Multipath *multipath.Service
	// Gater adds to the host's connection gater. Default: nothing.
	Gater func(next connmgr.ConnectionGater) connmgr.ConnectionGater
	// Pause can take the host off the network. Default: none.
	Pause *pause.Gate
	// Logger gets warnings about a proxy and Announce. Default: none.
	Logger *slog.Logger
	// Libp2p holds further options. They replace the defaults for identity, transports and limits.
	Libp2p []libp2p.Option
}

// New makes a host that refuses the peers that book bans, and is reached through relays while it is behind NAT.
// The error is ErrPortTaken if another program has one of its ports, and ErrClash if two of its own listeners need the same.
func New(key crypto.PrivKey, book *peerscore.Book, relays *nat.Relays, o Options) (host.Host, error) {
	own, err := reachabilityOptions(o, relays)
	if err != nil {
		return nil, err
	}
	if o.Pause != nil {
		own = append(own, func(c *libp2p.Config) error {
			c.ConnectionGater, c.ResourceManager = o.Pause.Wrap(c.ConnectionGater, c.ResourceManager)
			return nil
		})
	}
	h, err := newHost(key, o, append([]libp2p.Option{gate(book, o)}, own...)...)
	if err != nil {
		return nil, err
	}
	serveAutoNAT(h, o.Relay)
	warnOfUnheard(h, o)
	return h, nil
}
