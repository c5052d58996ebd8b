package exchange_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/transport/quicreuse"
	"github.com/marcopolo/simnet"
	"github.com/quic-go/quic-go"
	"go.uber.org/fx"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

const mbit = 1_000_000

// world is a simulated network: real hosts, real QUIC, virtual time. All of it
// lives in a synctest bubble.
type world struct {
	t     *testing.T
	ctx   context.Context
	net   *simnet.Simnet
	hosts int
	rng   *rand.Rand // if not nil, it seeds the exchanges
	ends  []func()
}

// inWorld runs f in a world in which every packet takes rtt/2.
func inWorld(t *testing.T, rtt time.Duration, f func(w *world)) {
	t.Helper()
	inWorldOf(t, simnet.StaticLatency(rtt/2), f)
}

// inWorldOf is inWorld with a latency for each packet.
func inWorldOf(t *testing.T, latency func(*simnet.Packet) time.Duration, f func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
		w := &world{t: t, ctx: ctx, net: &simnet.Simnet{LatencyFunc: latency}}
		w.net.Start()
		defer func() {
			cancel()
			for i := len(w.ends) - 1; i >= 0; i-- {
				w.ends[i]()
			}
			w.net.Close()
		}()
		f(w)
	})
}

type fixedIP struct{ ip net.IP }

func (f fixedIP) PreferredSourceIPForDestination(*net.UDPAddr) (net.IP, error) { return f.ip, nil }

// host adds a host with the given link in bits per second.
func (w *world) host(up, down int, opts ...libp2p.Option) host.Host {
	w.t.Helper()
	w.hosts++
	return w.hostAt(net.IPv4(20, byte(w.hosts), 0, 7), up, down, opts...)
}

// hostAt is host with that address.
func (w *world) hostAt(ip net.IP, up, down int, opts ...libp2p.Option) host.Host {
	w.t.Helper()
	link := simnet.NodeBiDiLinkSettings{
		Uplink: simnet.LinkSettings{BitsPerSecond: up}, Downlink: simnet.LinkSettings{BitsPerSecond: down}}
	h, err := libp2p.New(append([]libp2p.Option{
		libp2p.ListenAddrStrings(fmt.Sprintf("/ip4/%s/udp/4001/quic-v1", ip)),
		libp2p.QUICReuse(func(l fx.Lifecycle, rk quic.StatelessResetKey, tk quic.TokenGeneratorKey) (*quicreuse.ConnManager, error) {
			cm, err := quicreuse.NewConnManager(rk, tk,
				quicreuse.OverrideSourceIPSelector(func() (quicreuse.SourceIPSelector, error) { return fixedIP{ip}, nil }),
				quicreuse.OverrideListenUDP(func(_ string, a *net.UDPAddr) (net.PacketConn, error) {
					return w.net.NewEndpoint(a, link), nil
				}))
			if err == nil {
				l.Append(fx.StopHook(cm.Close))
			}
			return cm, err
		}),
		libp2p.DisableIdentifyAddressDiscovery(), libp2p.DisableRelay(), libp2p.DisableMetrics(), libp2p.Ping(false),
		libp2p.ResourceManager(&network.NullResourceManager{})}, opts...)...)
	if err != nil {
		w.t.Fatal(err)
	}
	w.ends = append(w.ends, func() { h.Close() })
	return h
}

// run runs an exchange until the world ends.
func (w *world) run(h host.Host, o exchange.Options) *exchange.Exchange {
	if o.Store == nil {
		o.Store = blockstore.NewMem()
	}
	x := exchange.New(h, o)
	if w.rng != nil {
		x.SetSeed(w.rng.Uint64())
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := x.Run(w.ctx); err != nil {
			w.t.Error(err)
		}
	})
	w.ends = append(w.ends, wg.Wait)
	synctest.Wait()
	return x
}

// seed runs an exchange on a new host that has the blocks of s.
func (w *world) seed(up, down int, s blockstore.Store) host.Host {
	h := w.host(up, down)
	w.run(h, exchange.Options{Store: s})
	return h
}

// report tells how a fetch did against what the links allow.
func report(t *testing.T, x *exchange.Exchange, began time.Time, limit time.Duration) time.Duration {
	t.Helper()
	took := time.Since(began)
	s := x.Stats()
	t.Logf("%v, limit %v: %.2f×; %d blocks, %d dups, %d wants out", took.Round(time.Millisecond), limit.Round(time.Millisecond),
		float64(took)/float64(limit), s.BlocksIn, s.DupBlocks, s.WantsOut)
	return took
}

// linkTime is what bytes take on a link of bits per second.
func linkTime(bytes, bits int) time.Duration {
	return time.Duration(float64(bytes) * 8 / float64(bits) * float64(time.Second))
}

func TestSimOneSeed(t *testing.T) {
	for _, c := range []struct {
		rtt     time.Duration
		n, size int
	}{{50 * time.Millisecond, 64, 256 << 10}, {100 * time.Millisecond, 16, 1 << 20}, {50 * time.Millisecond, 10000, 4 << 10}} {
		t.Run(fmt.Sprintf("%dx%d@%v", c.n, c.size, c.rtt), func(t *testing.T) {
			if c.n != 64 {
				testbed.Long(t)
			}
			inWorld(t, c.rtt, func(w *world) {
				store := blockstore.NewMem()
				cids := fill(t, store, c.n, c.size)
				seed := w.seed(100*mbit, 100*mbit, store)
				h := w.host(100*mbit, 100*mbit)
				x := w.run(h, exchange.Options{})
				connect(t, h, seed)
				began := time.Now()
				getAll(w.ctx, t, x.Session(w.ctx), cids)
				limit := c.rtt + linkTime(c.n*c.size, 100*mbit)
				// QUIC starts slowly: on a cold connection a raw stream takes
				// 1.4 times the limit at 100 ms.
				if took := report(t, x, began, limit); took > 2*limit || x.Stats().DupBlocks > 0 {
					t.Errorf("took %v, limit %v; %d duplicates", took, limit, x.Stats().DupBlocks)
				}
			})
		})
	}
}

func TestSimFourSeeds(t *testing.T) {
	testbed.Long(t)
	inWorld(t, 50*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		cids := append(fill(t, store, 1, 1000), fill(t, store, 64, 256<<10)...)
		h := w.host(100*mbit, 100*mbit)
		x := w.run(h, exchange.Options{})
		for range 4 {
			connect(t, h, w.seed(25*mbit, 25*mbit, store))
		}
		began := time.Now()
		s := x.Session(w.ctx)
		getAll(w.ctx, t, s, cids[:1])
		getAll(w.ctx, t, s, cids[1:])
		limit := 50*time.Millisecond + linkTime(64*256<<10, 100*mbit)
		st := x.Stats()
		if took := report(t, x, began, limit); took > 2*limit || st.DupBytes > st.BytesIn/100 {
			t.Errorf("took %v, limit %v; %d of %d bytes twice", took, limit, st.DupBytes, st.BytesIn)
		}
		for _, p := range st.Table {
			if p.BlocksIn < 8 {
				t.Errorf("a seed of four delivered only %d of 65 blocks", p.BlocksIn)
			}
		}
	})
}

// chain makes n blocks of which each names the next, and returns the first.
func chain(t *testing.T, s blockstore.Store, n int) cid.Cid {
	t.Helper()
	next := cid.Undef
	for i := range n {
		b, err := block.New(append(fmt.Appendf(make([]byte, 0, 1100), "%1024d", i), next.Bytes()...), block.Prefix{Codec: cid.Raw})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Put(context.Background(), b); err != nil {
			t.Fatal(err)
		}
		next = b.Cid()
	}
	return next
}

func follow(ctx context.Context, t *testing.T, g block.Getter, c cid.Cid) {
	t.Helper()
	for c.Defined() {
		b, err := g.Get(ctx, c)
		if err != nil {
			t.Fatal(err)
		}
		if len(b.RawData()) == 1024 {
			return
		}
		if c, err = cid.Cast(b.RawData()[1024:]); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSimChain(t *testing.T) {
	inWorld(t, 100*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		root := chain(t, store, 64)
		seed := w.seed(100*mbit, 100*mbit, store)
		h := w.host(100*mbit, 100*mbit)
		x := w.run(h, exchange.Options{})
		connect(t, h, seed)
		began := time.Now()
		follow(w.ctx, t, x.Session(w.ctx), root)
		if took := report(t, x, began, 6400*time.Millisecond); took > 7040*time.Millisecond {
			t.Errorf("a chain of 64 took %v at a round trip of 100 ms", took)
		}
	})
}
