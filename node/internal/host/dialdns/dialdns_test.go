package dialdns

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// slowDNS answers for a name such as "3s" after that time.
type slowDNS struct{}

func (slowDNS) ResolveDNSComponent(ctx context.Context, a ma.Multiaddr, _ int) ([]ma.Multiaddr, error) {
	delay, err := time.ParseDuration(a[0].Value())
	if err != nil {
		return nil, err
	}
	select {
	case <-time.After(delay):
		return []ma.Multiaddr{ma.StringCast("/ip4/192.0.2.1").Encapsulate(a[1:])}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (d slowDNS) ResolveDNSAddr(ctx context.Context, _ peer.ID, a ma.Multiaddr, _, limit int) ([]ma.Multiaddr, error) {
	return d.ResolveDNSComponent(ctx, a, limit)
}

// resolve does as libp2p before a dial, and describes the result.
func resolve(ctx context.Context, r *Resolver, addrs string) string {
	p := peer.AddrInfo{ID: "peer"}
	for text := range strings.FieldsSeq(addrs) {
		p.Addrs = append(p.Addrs, ma.StringCast(text))
	}
	began := time.Now()
	r.Prepare(p)
	var all []ma.Multiaddr
	for _, a := range ma.FilterAddrs(p.Addrs, hasName) {
		var found []ma.Multiaddr
		if a[0].Code() == ma.P_DNSADDR {
			found, _ = r.ResolveDNSAddr(ctx, p.ID, a, recursionMax, addrsMax)
		} else {
			found, _ = r.ResolveDNSComponent(ctx, a, addrsMax)
		}
		all = append(all, found...)
	}
	return fmt.Sprint(time.Since(began), all)
}

func TestDelayOfADial(t *testing.T) {
	const ip = " /ip4/192.0.2.9/tcp/1"
	for _, c := range []struct {
		name, addrs   string
		proxied       bool
		first, second string // five seconds apart
	}{
		{"dead names beside an IP address", "/dns4/1h/tcp/1 /dns6/2h/tcp/1 /dnsaddr/3h" + ip, false, "250ms []", "0s []"},
		{"a quick name", "/dns4/20ms/tcp/2" + ip, false, "20ms [/ip4/192.0.2.1/tcp/2]", "20ms [/ip4/192.0.2.1/tcp/2]"},
		{"a slow name beside a stale address", "/dns4/3s/tcp/2" + ip, false, "250ms []", "250ms [/ip4/192.0.2.1/tcp/2]"},
		{"a slow name alone", "/dnsaddr/6s", false, "6s [/ip4/192.0.2.1]", "6s [/ip4/192.0.2.1]"},
		{"a dead name before a live one", "/dns4/1h/tcp/1 /dns4/1s/tcp/2", false, "1s [/ip4/192.0.2.1/tcp/2]", "1s [/ip4/192.0.2.1/tcp/2]"},
		{"no such name", "/dns4/unknown/tcp/1", false, "0s []", "0s []"},
		{"only a proxy has DNS", "/dns4/1h/tcp/1 /dns4/1h/tcp/443/wss /dns4/2h/tcp/1", true, "2s []", "0s []"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := New(slowDNS{}, c.proxied)
			defer r.Close()
			first := resolve(t.Context(), r, c.addrs)
			time.Sleep(5 * time.Second)
			second := resolve(t.Context(), r, c.addrs)
			if first != c.first || second != c.second {
				t.Errorf("%s: %s, then %s; want %s, then %s", c.name, first, second, c.first, c.second)
			}
		})
	}
}

func TestDeadNamesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(slowDNS{}, false)
		defer r.Close()
		for i := range 3 * lookupsMax {
			r.Prepare(peer.AddrInfo{Addrs: []ma.Multiaddr{ma.StringCast(fmt.Sprintf("/dns4/%dh", i+1))}})
		}
		got := resolve(t.Context(), r, "/dns4/1s")
		if got != "1s [/ip4/192.0.2.1]" || len(r.lookups) != lookupsMax {
			t.Errorf("a live name gives %s, beside %d lookups", got, len(r.lookups))
		}
	})
}

func TestManyNamesEndNoAwaitedLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(slowDNS{}, false)
		defer r.Close()
		var dials sync.WaitGroup
		for i := range 2 * lookupsMax {
			dials.Go(func() {
				if got := resolve(t.Context(), r, fmt.Sprintf("/dns4/%dms", 1000+i)); !strings.Contains(got, "192.0.2.1") {
					t.Errorf("dial %d gets %s", i, got)
				}
			})
			synctest.Wait()
		}
		if len(r.lookups) > lookupsMax {
			t.Errorf("%d lookups are remembered", len(r.lookups))
		}
		dials.Wait()
	})
}
