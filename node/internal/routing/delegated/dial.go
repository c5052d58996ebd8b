package delegated

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/provideraddr"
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
			if ips, err = c.resolve(ctx, host); err != nil {
				return nil, err
			}
		}

		ips = slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return !permits(ip) })
		if len(ips) == 0 {
			c.refused.Add(1)
			return nil, fmt.Errorf("dial %s: %w", addr, errAddress)
		}

		// The addresses are tried in turn, and only the last one gets the full time.
		ips = bothFamiliesFirst(ips)[:min(len(ips), dialsMax)]
		for i, ip := range ips {
			limit := nextAddressTime
			if i == len(ips)-1 {
				limit = connectTime
			}
			attempt, cancel := context.WithTimeout(ctx, limit)
			conn, err = c.o.Dial(attempt, network, net.JoinHostPort(ip.Unmap().String(), port))
			cancel()
			if err == nil {
				break
			}
		}
		return conn, err
	}
}

// addrCache holds the IP address that a provider's record has given beside its TLS server name.
type addrCache interface {
	Add(name string, ip netip.Addr) (evicted bool)
	Get(name string) (netip.Addr, bool)
}

// resolve returns the addresses of a name. DNS comes before a record's word, with which a stranger could otherwise lead
// the requests for any provider astray.
func (c *Client) resolve(ctx context.Context, name string) ([]netip.Addr, error) {
	ips, err := c.o.Resolve(ctx, "ip", name)
	if ip, ok := c.recorded.Get(name); ok && err != nil {
		return []netip.Addr{ip}, nil
	}
	return ips, err
}

func (c *Client) noteServerName(a ma.Multiaddr) {
	ip, ipErr := netip.ParseAddr(a[0].Value())
	name, nameErr := a.ValueForProtocol(ma.P_SNI)
	if ipErr == nil && nameErr == nil {
		c.recorded.Add(strings.ToLower(name), ip)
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
		switch u := provideraddr.Origin(a); {
		case u == "":
			rest = append(rest, a)
		case !c.o.Rules.Permits(a):
			c.refused.Add(1)
		case len(urls) < urlsMax && !slices.Contains(urls, u):
			urls = append(urls, u)
			c.noteServerName(a)
		}
	}
	return urls, rest
}
