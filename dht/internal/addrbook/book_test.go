package addrbook

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

func noon() time.Time { return time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC) }

// server has connected at noon from the nth subnet.
func server(name string, i, subnet int) Server {
	at := netip.PrefixFrom(netip.AddrFrom4([4]byte{20 + byte(subnet>>8), byte(subnet)}), 16)
	return Server{ID: peer.ID(fmt.Sprint(name, i)), Addrs: [][]byte{{1}}, Subnet: at, Since: noon(), Seen: noon(), State: Connected}
}

func TestFloodEvictsNoOldServer(t *testing.T) {
	for name, c := range map[string]struct {
		subnets      int
		stay         time.Duration // 0 is for good
		dead, admits bool
	}{
		"one subnet":       {subnets: 1, admits: true},
		"many, fleeting":   {subnets: 2 * SizeMax, stay: time.Second, admits: true},
		"many, found dead": {subnets: 2 * SizeMax, stay: time.Hour, dead: true, admits: true},
		"many, alive":      {subnets: 2 * SizeMax},
	} {
		t.Run(name, func(t *testing.T) {
			var b Book
			const honest = 200
			for i := range honest {
				b.Put(server("honest", i, i))
				b.Disconnect(server("honest", i, i).ID, noon().Add(probation))
			}
			for i := range SizeMax + 2*honest {
				s := server("sybil", i, 1000+i%c.subnets)
				if b.Put(s); c.stay > 0 {
					b.Disconnect(s.ID, noon().Add(c.stay))
				}
				if c.dead {
					b.Fail(s.ID)
				}
			}
			b.Put(server("honest", honest, honest))
			for i := range honest + 1 {
				if _, known := b.Get(server("honest", i, i).ID); known != (i < honest || c.admits) {
					t.Fatalf("honest server %d is known: %t", i, known)
				}
			}
			if b.Len() != SizeMax {
				t.Errorf("%d entries, want %d", b.Len(), SizeMax)
			}
		})
	}
}

func TestAgainstAMap(t *testing.T) {
	for seed := range uint64(20) {
		var b Book
		r, model := rand.New(rand.NewPCG(seed, 0)), make(map[peer.ID]Server)
		for range 500 {
			switch s := server("", r.IntN(80), r.IntN(10)); r.IntN(5) {
			case 0:
				b.Remove(s.ID)
				delete(model, s.ID)
			case 1:
				b.Put(s)
				b.Fail(s.ID)
				s.State = Unreachable
				model[s.ID] = s
			default:
				b.Put(s)
				model[s.ID] = s
			}
		}
		key, counts := keyspace.Of(fmt.Append(nil, "key", seed)), make(map[Subnet]int)
		for _, s := range model {
			counts[s.Subnet]++
		}
		for _, by := range []Metric{XOR, BySubnet} {
			distance := func(s Server) float64 {
				return keyspace.Distance(key, keyspace.Of([]byte(s.ID))) * float64(map[Metric]int{XOR: 1, BySubnet: counts[s.Subnet]}[by])
			}
			var want, got []float64
			for _, s := range model {
				if s.State != Unreachable {
					want = append(want, distance(s))
				}
			}
			for _, s := range b.Nearest(key, 20, by) {
				got = append(got, distance(s))
			}
			if slices.Sort(want); !slices.Equal(got, want[:20]) {
				t.Fatalf("seed %d, metric %d: distances %v, want %v", seed, by, got, want[:20])
			}
		}
	}
}

func TestOnlySilentServersExpire(t *testing.T) {
	var b Book
	b.Put(server("connected", 0, 0))
	b.Put(server("silent", 0, 1))
	b.Disconnect("silent0", noon())
	if b.Expire(noon().Add(silenceMax)); b.Len() != 2 {
		t.Error("a server has expired early")
	}
	b.Expire(noon().Add(silenceMax + time.Second))
	if left := b.Oldest(2); len(left) != 1 || left[0].ID != "connected0" {
		t.Errorf("left: %v", left)
	}
}

// A server can neither enlarge its entry nor leave its subnet by a relay.
func TestUpdateIsBounded(t *testing.T) {
	var b Book
	first := server("", 0, 0)
	b.Put(first)
	b.Put(Server{ID: first.ID, Subnet: indirect(), Addrs: slices.Repeat([][]byte{make([]byte, 500), {1}}, 100)})
	s, _ := b.Get(first.ID)
	if size := len(slices.Concat(s.Addrs...)); len(s.Addrs) != addrsMax || size > addrBytesMax || s.Subnet != first.Subnet || !s.Since.Equal(noon()) {
		t.Errorf("%d addresses of %d bytes in %s, since %v", len(s.Addrs), size, s.Subnet, s.Since)
	}
}
