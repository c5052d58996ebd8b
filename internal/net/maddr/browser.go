package maddr

import (
	"slices"

	ma "github.com/multiformats/go-multiaddr"
)

// IsBrowser reports whether an address, or that of its relay, is one of WebTransport or WebRTC-direct. Browsers need
// these transports; for other peers they are slower forms of QUIC.
func IsBrowser(a ma.Multiaddr) bool { return Has(a, ma.P_WEBTRANSPORT) || Has(a, ma.P_WEBRTC_DIRECT) }

// Twin returns the address of plain QUIC on the port of a browser address, through the same relay if there is one.
// It is nil for any other address.
func Twin(a ma.Multiaddr) ma.Multiaddr {
	port := slices.IndexFunc(a, func(c ma.Component) bool { return c.Code() == ma.P_UDP })
	if port < 0 || !IsBrowser(a) {
		return nil
	}

	_, circuit := ma.SplitFunc(a, func(c ma.Component) bool { return c.Code() == ma.P_P2P })
	return slices.Concat(a[:port+1], ma.StringCast("/quic-v1"), circuit)
}

// WithoutTwins returns addrs without the browser addresses whose Twin is among them. A peer that has QUIC loses no route.
func WithoutTwins(addrs []ma.Multiaddr) []ma.Multiaddr {
	return slices.DeleteFunc(slices.Clone(addrs), func(a ma.Multiaddr) bool { return IsBrowser(a) && ma.Contains(addrs, Twin(a)) })
}

// BrowsersLast returns addrs with the browser addresses at the end, so that a limit drops them first.
func BrowsersLast(addrs []ma.Multiaddr) []ma.Multiaddr {
	return append(slices.DeleteFunc(slices.Clone(addrs), IsBrowser), ma.FilterAddrs(addrs, IsBrowser)...)
}

// WithoutCerts returns an address without its certificate hashes, which change when a certificate rotates.
func WithoutCerts(a ma.Multiaddr) ma.Multiaddr {
	return slices.DeleteFunc(slices.Clone(a), func(c ma.Component) bool { return c.Code() == ma.P_CERTHASH })
}
