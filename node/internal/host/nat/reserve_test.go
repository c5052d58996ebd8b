package nat

import (
	"fmt"
	"testing"
	"time"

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

func TestRelaysWithoutIPv4GiveWay(t *testing.T) {
	six, four := []ma.Multiaddr{ma.StringCast("/ip6/2600::1/tcp/1")}, []ma.Multiaddr{ma.StringCast("/ip4/20.0.0.1/tcp/1")}
	now := time.Now()
	later := now.Add(time.Hour)
	r := roster{"a": {public: six, phase: held, next: later}, "b": {public: six, phase: held, next: later}, "c": {public: four}}
	if ask, _ := r.plan(now, false); len(ask) != 1 {
		t.Errorf("%d relays are asked, want the one with IPv4", len(ask))
	}
}
