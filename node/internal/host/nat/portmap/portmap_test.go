package portmap

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	ma "github.com/multiformats/go-multiaddr"
)

// router is a gateway that grants the wished port, or the next one if that is taken.
type router struct {
	mu       sync.Mutex
	ip       string // "" while it is off
	taken    uint16
	refuses  string // a protocol
	table    map[Port]uint16
	searches int
	others   []Gateway // that a search finds after it
}

var errRefused = errors.New("not authorized")

func (r *router) with(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *router) discover(context.Context) iter.Seq[Gateway] {
	var found []Gateway
	r.with(func() {
		if r.searches++; r.ip != "" {
			found = append(found, r)
		}
	})
	return slices.Values(append(found, r.others...))
}

func (r *router) External(context.Context) (ip netip.Addr, err error) {
	r.with(func() { ip, err = netip.ParseAddr(r.ip) })
	return ip, err
}

func (r *router) Map(_ context.Context, p Port, last Mapping) (Mapping, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.Protocol == r.refuses {
		return Mapping{}, errRefused
	}
	wish := last.External
	if wish == r.taken {
		wish++
	}
	r.table[p] = wish
	return Mapping{External: wish}, nil
}

func (r *router) Unmap(ctx context.Context, p Port, external uint16) error {
	r.with(func() {
		maps.DeleteFunc(r.table, func(q Port, at uint16) bool { return ctx.Err() == nil && q == p && at == external })
	})
	return nil
}

func mapperOn(r *router, listen ...string) *Mapper {
	r.table = make(map[Port]uint16)
	return New(func() (addrs []ma.Multiaddr) {
		for _, text := range listen {
			addrs = append(addrs, ma.StringCast(text))
		}
		return addrs
	}, r.discover, func() {})
}

const anyTCP, anyQUIC = "/ip4/0.0.0.0/tcp/4101", "/ip4/0.0.0.0/udp/4101/quic-v1"

// Mappings begin on request, come back at the same ports after a reboot, and are removed at the end.
func TestLifeOfAMapping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &router{ip: "8.8.4.4", taken: 4101}
		m := mapperOn(r, anyTCP, anyQUIC, "/ip6/::/tcp/7", "/ip4/127.0.0.1/tcp/8", "/p2p-circuit")
		check := func(want string, mappings int) {
			t.Helper()
			got := fmt.Sprint(m.Addrs())
			r.with(func() {
				if got != want || len(r.table) != mappings {
					t.Errorf("addresses %s, mappings %v; want %s", got, r.table, want)
				}
			})
		}
		time.Sleep(time.Hour)
		check("[]", 0)
		if _, err := m.Await(t.Context()); err != nil || !m.Started() {
			t.Error(err)
		}
		check("[/ip4/8.8.4.4/tcp/4102 /ip4/8.8.4.4/udp/4102/quic-v1]", 2)
		r.with(func() { r.ip, r.taken = "", 0; clear(r.table) })
		time.Sleep(time.Minute)
		check("[]", 0)
		r.with(func() { r.ip = "8.8.8.8" })
		time.Sleep(10 * time.Second)
		check("[/ip4/8.8.8.8/tcp/4102 /ip4/8.8.8.8/udp/4102/quic-v1]", 2)
		m.Close()
		check("[]", 0)
		if _, err := m.Await(t.Context()); !errors.Is(err, errClosed) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestReasons(t *testing.T) {
	for name, c := range map[string]struct {
		router *router
		listen []string
		want   error
	}{
		"no answer":         {&router{}, []string{anyTCP}, ErrNoGateway},
		"a second router":   {&router{ip: "192.168.0.2"}, []string{anyTCP}, ErrDoubleNAT},
		"carrier-grade NAT": {&router{ip: "100.64.0.2"}, []string{anyTCP}, ErrDoubleNAT},
		"a refusal":         {&router{ip: "8.8.4.4", refuses: "tcp"}, []string{anyTCP}, errRefused},
		"one of two":        {&router{ip: "8.8.4.4", refuses: "tcp"}, []string{anyTCP, anyQUIC}, nil},
		"only loopback":     {&router{ip: "8.8.4.4"}, []string{"/ip4/127.0.0.1/tcp/1"}, errNoPort},
	} {
		m := mapperOn(c.router, c.listen...)
		if addrs, err := m.Await(t.Context()); !errors.Is(err, c.want) || (len(addrs) == 0) != (err != nil) {
			t.Errorf("%s: %v, %v; want %v", name, addrs, err, c.want)
		}
		m.Close()
	}
}

// Searches for a missing gateway become rare, but a user who asks gets a new one.
func TestSearchesBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &router{}
		m := mapperOn(r, anyTCP)
		defer m.Close()
		m.Start()
		time.Sleep(2 * time.Hour)
		r.with(func() {
			if r.ip = "8.8.4.4"; r.searches > 80 {
				t.Errorf("%d searches", r.searches)
			}
		})
		began := time.Now()
		if _, err := m.Await(t.Context()); err != nil || time.Since(began) > 0 {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
	})
}

// A port that one protocol refuses is mapped by the other: at once if it is new, else after a second failure.
func TestRefusalTriesTheOtherProtocol(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		second := &router{ip: "8.8.4.4", table: make(map[Port]uint16)}
		first := &router{ip: "8.8.4.4", refuses: "tcp", others: []Gateway{second}}
		m := mapperOn(first, anyTCP, anyQUIC)
		m.Start()
		for round, want := range []int{1, 1, 2} {
			synctest.Wait()
			second.with(func() {
				if len(m.Addrs()) != 2 || len(second.table) != want {
					t.Errorf("round %d: addresses %v, by the other protocol %v", round, m.Addrs(), second.table)
				}
			})
			first.with(func() { first.refuses = "udp" })
			time.Sleep(renewEvery)
		}
		if m.Close(); len(second.table) > 0 {
			t.Errorf("left %v", second.table)
		}
	})
}

func TestAPausedMapperSendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &router{ip: "8.8.4.4"}
		m := mapperOn(r, anyTCP)
		defer m.Close()
		m.Start()
		synctest.Wait()

		m.SetPaused(true)
		r.with(func() { clear(r.table) })
		time.Sleep(time.Hour)
		var during, after int
		r.with(func() { during = len(r.table) })
		m.SetPaused(false)
		synctest.Wait()
		r.with(func() { after = len(r.table) })
		if during != 0 || after != 1 {
			t.Errorf("%d mappings during the pause, and %d after it", during, after)
		}
	})
}
