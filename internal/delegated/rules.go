package delegated

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	// dialsMax is how many addresses of one name are tried.
	dialsMax = 4
	// nextAddressTime is how long an address may take while another is left, as when IPv6 is a black hole.
	nextAddressTime = 2 * time.Second
	// urlsMax is how many URLs of one provider are used.
	urlsMax = 2
)

var errAddress = errors.New("the address is not public, or lacks TLS; to permit it, list it in provider_subnets")

// Rules decide which addresses from a stranger are dialled: public ones, as in the public DHT, and those in Subnets.
// HTTP without TLS is for Subnets alone.
type Rules struct{ Subnets []netip.Prefix }

// lists reports whether the operator has named an address.
func (r Rules) lists(ip netip.Addr) bool {
	return slices.ContainsFunc(r.Subnets, func(p netip.Prefix) bool { return p.Contains(ip.Unmap()) })
}

func (r Rules) permits(ip netip.Addr) bool { return r.lists(ip) || isPublic(ip) }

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
		return r.permits(ip)
	}
	switch a[0].Code() {
	case ma.P_DNS, ma.P_DNS4, ma.P_DNS6, ma.P_DNSADDR:
		// A local name may lead into Subnets, and only an HTTP dial can check that.
		return manet.IsPublicAddr(a) || len(r.Subnets) > 0 && urlOf(a) != ""
	}
	return false
}

// dialer returns a dial function that resolves a name once, and connects only to permitted addresses. Every
// connection to a provider is made by one, so redirects and changing DNS answers meet the same rule.
func (c *Client) dialer(permits func(netip.Addr) bool) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		ip, err := netip.ParseAddr(host)
		ips := []netip.Addr{ip}
		if err != nil {
			if ips, err = c.o.Resolve(ctx, "ip", host); err != nil {
				return nil, err
			}
		}
		if ips = slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return !permits(ip) }); len(ips) == 0 {
			c.refused.Add(1)
			return nil, fmt.Errorf("dial %s: %w", addr, errAddress)
		}
		ips = bothFamiliesFirst(ips)[:min(len(ips), dialsMax)]
		for i, ip := range ips {
			limit := nextAddressTime
			if i == len(ips)-1 {
				limit = connectTime
			}
			attempt, cancel := context.WithTimeout(ctx, limit)
			conn, err = c.o.Dial(attempt, network, net.JoinHostPort(ip.Unmap().String(), port))
			if cancel(); err == nil {
				break
			}
		}
		return conn, err
	}
}

// bothFamiliesFirst moves the first address of the other IP version to the second place.
func bothFamiliesFirst(ips []netip.Addr) []netip.Addr {
	if i := slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Unmap().Is4() != ips[0].Unmap().Is4() }); i > 1 {
		ips[1], ips[i] = ips[i], ips[1]
	}
	return ips
}

// Split returns the permitted URLs among a provider's addresses, and its addresses for libp2p.
func (c *Client) Split(addrs []ma.Multiaddr) (urls []string, rest []ma.Multiaddr) {
	for _, a := range addrs {
		switch u := urlOf(a); {
		case u == "":
			rest = append(rest, a)
		case !c.o.Rules.Permits(a):
			c.refused.Add(1)
		case len(urls) < urlsMax && !slices.Contains(urls, u):
			urls = append(urls, u)
		}
	}
	return urls, rest
}

// urlOf returns the origin that an address such as /dns/example.org/tcp/443/tls/http stands for, or "". An address with
// a path has none: a stranger must not choose the path of a request.
func urlOf(a ma.Multiaddr) string {
	if len(a) < 2 || !slices.Contains([]int{ma.P_IP4, ma.P_IP6, ma.P_DNS, ma.P_DNS4, ma.P_DNS6}, a[0].Code()) {
		return ""
	}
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
	var u url.URL
	switch strings.Join(layers, "/") {
	case "https", "tls/http":
		u = url.URL{Scheme: "https", Host: net.JoinHostPort(host, cmp.Or(port, "443"))}
	case "http":
		u = url.URL{Scheme: "http", Host: net.JoinHostPort(host, cmp.Or(port, "80"))}
	default:
		return ""
	}
	if back, err := url.Parse(u.String()); err != nil || back.Hostname() != host {
		return ""
	}
	return strings.ToLower(u.String())
}
