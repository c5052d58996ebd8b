package p2phost

import (
	"errors"
	"fmt"
	"net"
	"slices"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/node/internal/host/proxyws"
)

// ErrClash means that two of a host's own listen addresses need the same port, and cannot share it.
var ErrClash = errors.New("two listen addresses of this node need the same port")

// planPorts checks that listeners on the same port can share a socket, and reports whether TCP and WebSocket do.
// Only then is libp2p's shared listener used: it waits for each visitor's first bytes to tell the two apart.
func planPorts(addrs []ma.Multiaddr, hasPSK bool) (shareTCP bool, _ error) {
	for i, a := range addrs {
		for _, b := range addrs[:i] {
			if !samePort(a, b) || (maddr.IsPlainTCP(a) && maddr.IsPlainTCP(b)) { // SO_REUSEPORT allows the latter
				continue
			}

			withWebSocket := proxyws.IsWebSocket(a) || proxyws.IsWebSocket(b)
			switch {
			case !a[0].Equal(&b[0]):
				return false, fmt.Errorf("listen on %s and %s: %w; give both the same IP address, or different ports", b, a, ErrClash)
			case withWebSocket && hasPSK:
				return false, fmt.Errorf("listen on %s and %s: %w; with a pre-shared key, WebSocket needs a port of its own", b, a, ErrClash)
			}
			shareTCP = shareTCP || withWebSocket
		}
	}
	return shareTCP, nil
}

// checkTransports explains a failure by a listener that the default transports cannot open. libp2p's own errors name no remedy.
func checkTransports(addrs []ma.Multiaddr, hasPSK bool) error {
	for _, a := range addrs {
		switch {
		case hasPSK && maddr.Has(a, ma.P_UDP):
			return fmt.Errorf("listen on %s: only TCP and WebSocket work with a pre-shared key; remove this address, or psk_file", a)
		case proxyws.IsWebSocket(a) && (maddr.Has(a, ma.P_TLS) || maddr.Has(a, ma.P_WSS)):
			return fmt.Errorf("listen on %s: the node has no certificate for TLS; listen on /ws behind a reverse proxy, and put this address in announce", a)
		}
	}
	return nil
}

// samePort reports whether two listen addresses name the same port of some interface.
func samePort(a, b ma.Multiaddr) bool {
	if len(a) < 2 || len(b) < 2 || a[0].Code() != b[0].Code() || !a[1].Equal(&b[1]) || a[1].Value() == "0" {
		return false
	}
	return a[0].Equal(&b[0]) || isUnspecified(a) || isUnspecified(b)
}

func isUnspecified(a ma.Multiaddr) bool { return net.ParseIP(a[0].Value()).IsUnspecified() }

// parseListen reads listen addresses, and returns each once, in the order in which they must open. WebRTC comes after
// QUIC, whose socket it can then use.
func parseListen(texts []string) ([]ma.Multiaddr, error) {
	var addrs []ma.Multiaddr
	for _, text := range texts {
		a, err := ma.NewMultiaddr(text)
		if err != nil {
			return nil, fmt.Errorf("listen on %s: %w", text, err)
		}
		if !slices.ContainsFunc(addrs, a.Equal) || hasFreePort(a) {
			addrs = append(addrs, a)
		}
	}

	isWebRTC := func(a ma.Multiaddr) bool { return maddr.Has(a, ma.P_WEBRTC_DIRECT) }
	return append(slices.DeleteFunc(slices.Clone(addrs), isWebRTC), ma.FilterAddrs(addrs, isWebRTC)...), nil
}

// hasFreePort reports whether the system picks the port of a listen address.
func hasFreePort(a ma.Multiaddr) bool { return len(a) > 1 && a[1].Value() == "0" }
