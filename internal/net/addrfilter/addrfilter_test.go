package addrfilter_test

import (
	"testing"

	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
)

func TestHas(t *testing.T) {
	const id = "/p2p/QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN"
	list, err := addrfilter.Parse([]string{"10.1.2.3/8", "/ip6/fe80::/ipcidr/10", "192.0.2.7", "/ip4/192.0.2.8", "/ip4/192.0.2.9/tcp/1" + id})
	if err != nil {
		t.Fatal(err)
	}
	for addr, want := range map[string]bool{
		"/ip4/10.9.9.9/udp/1/quic-v1":               true,
		"/ip6/::ffff:10.0.0.1/tcp/1":                true,
		"/ip6zone/eth0/ip6/fe80::1/tcp/1":           true,
		"/ip4/192.0.2.7/tcp/1":                      true,
		"/ip4/192.0.2.8/tcp/1":                      true,
		"/ip4/192.0.2.9/tcp/1":                      true,
		"/ip4/192.0.2.9/tcp/2":                      false,
		"/ip4/11.0.0.1/tcp/1":                       false,
		"/dns4/example.org/tcp/1":                   false,
		"/ip4/10.0.0.1/tcp/1" + id + "/p2p-circuit": false,
	} {
		if got := list.Has(ma.StringCast(addr)); got != want {
			t.Errorf("Has(%s) = %t", addr, got)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, text := range []string{"", "10.0.0.0/33", "/ip4/10.0.0.0/ipcidr/33", "10.*", "example.org"} {
		if list, err := addrfilter.Parse([]string{text}); err == nil {
			t.Errorf("%q is read as %v", text, list)
		}
	}
}
