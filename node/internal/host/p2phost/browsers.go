package p2phost

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/node/internal/host/patch"
)

// listenForBrowsers adds WebTransport and WebRTC-direct to each QUIC listener. They use its socket, so they open after
// it, when its port is known.
func listenForBrowsers(h host.Host) error {
	for _, a := range browserAddrs(h.Network().ListenAddresses()) {
		if patch.Transport(h, a) == nil { // the caller has chosen the transports
			continue
		}
		if err := patch.Listen(h, a); err != nil {
			return listenError(a, err)
		}
	}
	return nil
}

// browserAddrs returns the browser addresses on the QUIC ports among addrs. It omits a transport that addrs already
// have for the same host, since the operator has then chosen its port.
func browserAddrs(addrs []ma.Multiaddr) (added []ma.Multiaddr) {
	for _, quic := range ma.FilterAddrs(addrs, maddr.IsPlainQUIC) {
		lacks := func(transport int) bool {
			return !slices.ContainsFunc(addrs, func(a ma.Multiaddr) bool { return maddr.Has(a, transport) && a[0].Equal(&quic[0]) })
		}
		if lacks(ma.P_WEBTRANSPORT) {
			added = append(added, slices.Concat(quic, ma.StringCast("/webtransport")))
		}
		if manet.IsThinWaist(quic) && lacks(ma.P_WEBRTC_DIRECT) { // WebRTC takes no names
			added = append(added, slices.Concat(quic[:2], ma.StringCast("/webrtc-direct")))
		}
	}
	return added
}

// announced returns the operator's announcements as the host can honour them; own are the addresses that it has found.
// A forwarded QUIC port leads to all listeners on its socket, so it implies their addresses. A browser address needs a
// listener, and loses its certificate hashes, since libp2p adds the current ones.
func announced(announce, own []ma.Multiaddr) (addrs []ma.Multiaddr) {
	for _, a := range announce {
		switch {
		case !isOwnBrowser(a):
			addrs = append(addrs, a)
		case slices.ContainsFunc(own, sameTransport(a)):
			addrs = append(addrs, maddr.WithoutCerts(a))
		}
	}

	onQUICPort := ma.FilterAddrs(own, func(a ma.Multiaddr) bool { return ma.Contains(own, maddr.Twin(a)) })
	for _, a := range browserAddrs(announce) {
		if slices.ContainsFunc(onQUICPort, sameTransport(a)) {
			addrs = append(addrs, a)
		}
	}
	return addrs
}

// warnOfUnheard logs the announced browser addresses that have no listener.
func warnOfUnheard(h host.Host, o Options) {
	for _, text := range o.Announce {
		a, err := ma.NewMultiaddr(text)
		if err == nil && o.Logger != nil && isOwnBrowser(a) && !slices.ContainsFunc(h.Network().ListenAddresses(), sameTransport(a)) {
			o.Logger.Warn("an address in announce is not advertised, since its transport has no listener; set browsers to true and listen on QUIC", "addr", a)
		}
	}
}

func isOwnBrowser(a ma.Multiaddr) bool { return maddr.IsBrowser(a) && !maddr.IsRelayed(a) }

// sameTransport returns a test for direct addresses with the transport of a browser address.
func sameTransport(browser ma.Multiaddr) func(ma.Multiaddr) bool {
	return func(a ma.Multiaddr) bool {
		return isOwnBrowser(a) && maddr.Has(a, ma.P_WEBTRANSPORT) == maddr.Has(browser, ma.P_WEBTRANSPORT)
	}
}
