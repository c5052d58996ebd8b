package addrbook

import (
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

const relayed = "/p2p/12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5/p2p-circuit"

func TestSubnetOfAnAddress(t *testing.T) {
	const none, indirect = "invalid Prefix", "0.0.0.0/0"
	for addr, want := range map[string]string{
		"/ip4/70.1.2.3/tcp/1":                  "70.1.0.0/16",
		"/ip4/70.1.200.3/udp/1/quic-v1":        "70.1.0.0/16",
		"/ip6/2a01:4f8:1:2::3/tcp/1":           "2a01:4f8::/32",
		"/ip6/64:ff9b::4601:203/tcp/1":         "70.1.0.0/16",
		"/ip4/127.0.0.1/tcp/1":                 none,
		"/ip4/10.1.2.3/tcp/1":                  none,
		"/ip4/100.64.2.3/tcp/1":                none,
		"/ip6/::1/tcp/1":                       none,
		"/ip6/fd00::1/tcp/1":                   none,
		"/ip6zone/eth0/ip6/fe80::1/tcp/1":      none,
		"/ip4/70.1.2.3/tcp/1" + relayed:        indirect,
		"/ip4/10.1.2.3/tcp/1" + relayed:        indirect,
		"/ip6/2a01:4f8:1:2::3/tcp/1" + relayed: indirect,
		"/dns4/example.org/tcp/443/wss":        indirect,
	} {
		if got := SubnetOf(ma.StringCast(addr)).String(); got != want {
			t.Errorf("%s is in %s, want %s", addr, got, want)
		}
	}
}
