package p2phost

import (
	"errors"
	"testing"

	madns "github.com/multiformats/go-multiaddr-dns"
)

func TestResolveAddr(t *testing.T) {
	const ann, bob = "12D3KooWFiEnixs9a1UuZ4cZKqtzcZtMLWfgnxFD9AqoPfW3wZMe", "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN"
	dns, err := madns.NewResolver(madns.WithDefaultResolver(&madns.MockResolver{TXT: map[string][]string{
		"_dnsaddr.all.test":  {"dnsaddr=/dnsaddr/ann.test", "dnsaddr=/ip4/192.0.2.2/tcp/1/p2p/" + bob, "dnsaddr=/ip4/192.0.2.3/tcp/1"},
		"_dnsaddr.ann.test":  {"dnsaddr=/ip4/192.0.2.1/tcp/1/p2p/" + ann, "dnsaddr=/ip4/192.0.2.1/udp/1/quic-v1/p2p/" + ann},
		"_dnsaddr.loop.test": {"dnsaddr=/dnsaddr/loop.test"},
	}}))
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]int{
		"/dnsaddr/all.test": 2, "/dnsaddr/ann.test": 1, "/dnsaddr/all.test/p2p/" + ann: 1, "/dnsaddr/none.test": 0, "/dnsaddr/loop.test": 0,
	} {
		if peers, err := ResolveAddr(t.Context(), dns, text); len(peers) != want || (err != nil) != (want == 0) {
			t.Errorf("%s: %v, %v; want %d peers", text, peers, err, want)
		}
	}
	if _, err := ResolveAddr(t.Context(), dns, "/dns4/ann.test/tcp/1"); !errors.Is(err, ErrAddress) {
		t.Errorf("an address without an ID: %v", err)
	}
}
