package reach

import (
	"fmt"
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

// A relay with many addresses keeps the one that offices need.
func TestPublicAddrs(t *testing.T) {
	office := ma.StringCast("/dns4/relay.example.com/tcp/443/tls/ws")
	addrs := []ma.Multiaddr{office, ma.StringCast("/ip4/10.0.0.1/tcp/4101")}
	for i := range 20 {
		addrs = append(addrs, ma.StringCast(fmt.Sprintf("/ip4/20.0.0.%d/tcp/4101", i)))
	}
	if got := publicAddrs(addrs); len(got) != relayAddrsMax || !ma.Contains(got, office) || ma.Contains(got, addrs[1]) {
		t.Errorf("got %v", got)
	}
}
