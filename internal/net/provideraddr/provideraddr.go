// Package provideraddr parses the addresses of delegated routers and HTTP providers, and decides which of a
// stranger's addresses may be dialled.
package provideraddr

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
)

// ParseRouter reads the URL of a router, with or without /routing/v1. The error does not quote it, since it may hold a
// password.
func ParseRouter(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Hostname() == "" || u.RawQuery != "" || u.Fragment != "" {
		return nil, errors.New("invalid router: use a URL without a query, such as https://router.example.org")
	}
	u.Path, u.RawPath = strings.TrimSuffix(strings.TrimRight(u.Path, "/"), "/routing/v1"), ""
	return u, nil
}

// Rules decide which addresses from a stranger are dialled: public ones, as in the public DHT, and those in Subnets.
// HTTP without TLS is for Subnets alone.
type Rules struct {
	Subnets []netip.Prefix
	Refused []netip.Prefix // never dialled, even if they are public or in Subnets
}

// Lists reports whether an address lies in Subnets and is not refused.
func (r Rules) Lists(ip netip.Addr) bool {
	return !r.refuses(ip) && slices.ContainsFunc(r.Subnets, func(p netip.Prefix) bool { return p.Contains(ip.Unmap()) })
}

func (r Rules) refuses(ip netip.Addr) bool { return addrfilter.List{Subnets: r.Refused}.HasIP(ip) }

// PermitsIP reports whether an address may be dialled.
func (r Rules) PermitsIP(ip netip.Addr) bool {
	if r.refuses(ip) {
		return false
	}
	return r.Lists(ip) || isPublic(ip)
}

// isPublic is libp2p's rule, also applied to an IPv4 address inside an IPv6 one.
func isPublic(ip netip.Addr) bool {
	ip = ip.Unmap()
	switch b := ip.As16(); {
	case ip.Zone() != "" || !ip.IsGlobalUnicast():
		return false
	case netip.MustParsePrefix("64:ff9b::/96").Contains(ip): // NAT64
		ip = netip.AddrFrom4([4]byte(b[12:]))
	case netip.MustParsePrefix("2002::/16").Contains(ip): // 6to4
		ip = netip.AddrFrom4([4]byte(b[2:6]))
	case netip.MustParsePrefix("64:ff9b:1::/48").Contains(ip): // a site's own NAT64, whose layout is unknown
		return false
	}
	a, err := manet.FromIP(ip.AsSlice())
	return err == nil && manet.IsPublicAddr(a)
}

// Permits reports whether a multiaddr may be dialled, as far as that is known before its name is resolved.
func (r Rules) Permits(a ma.Multiaddr) bool {
	if len(a) == 0 {
		return false
	}
	if ip, err := netip.ParseAddr(a[0].Value()); err == nil { // also one that poses as a name
		return r.PermitsIP(ip)
	}
	switch a[0].Code() {
	case ma.P_DNS, ma.P_DNS4, ma.P_DNS6, ma.P_DNSADDR:
		// A local name may lead into Subnets, and only an HTTP dial can check that.
		if manet.IsPublicAddr(a) {
			return true
		}
		return len(r.Subnets) > 0 && Origin(a) != ""
	}
	return false
}

// Origin returns the origin that an address such as /dns/example.org/tcp/443/tls/http stands for, or "". An address with
// a path has none: a stranger must not choose the path of a request.
func Origin(a ma.Multiaddr) string {
	if len(a) < 2 || !slices.Contains([]int{ma.P_IP4, ma.P_IP6, ma.P_DNS, ma.P_DNS4, ma.P_DNS6}, a[0].Code()) {
		return ""
	}

	// Split the address into host, port and the protocols above them. An SNI name replaces the host.
	host, port, rest := a[0].Value(), "", a[1:]
	if rest[0].Code() == ma.P_TCP {
		port, rest = rest[0].Value(), rest[1:]
	}
	var layers []string
	for _, part := range rest {
		if part.Code() == ma.P_SNI {
			host = part.Value()
		} else if part.Code() != ma.P_P2P {
			layers = append(layers, part.Protocol().Name)
		}
	}

	var scheme, usualPort string
	switch strings.Join(layers, "/") {
	case "https", "tls/http":
		scheme, usualPort = "https", "443"
	case "http":
		scheme, usualPort = "http", "80"
	default:
		return ""
	}

	// The usual port is omitted, since proxies compare the header Host as text (RFC 9110, 4.2.3).
	authority := net.JoinHostPort(host, cmp.Or(port, usualPort))
	u := url.URL{Scheme: scheme, Host: strings.TrimSuffix(authority, ":"+usualPort)}

	// A host with characters such as "/" or "@" must not change the meaning of the URL.
	if back, err := url.Parse(u.String()); err != nil || back.Hostname() != host {
		return ""
	}
	return strings.ToLower(u.String())
}
