package exchange_test

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"go.uber.org/goleak"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("go.opencensus.io/stats/view.(*worker).start"))
}

func verified(t testing.TB, c cid.Cid, data []byte) block.Block {
	t.Helper()
	b, err := block.Verify(c, data)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// waitFor polls what has no event to wait for, for ten seconds at most.
func waitFor(t testing.TB, cond func() bool) {
	t.Helper()
	testbed.Await(t, 10*time.Second, "the condition", cond)
}

// judge keeps what is reported to it.
type judge struct {
	mu     sync.Mutex
	faults map[fault.Kind]int
	told   chan fault.Kind // gets each report, if it is not nil
}

func (j *judge) Report(_ peer.ID, f fault.Kind) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.faults == nil {
		j.faults = make(map[fault.Kind]int)
	}
	j.faults[f]++
	if j.told != nil {
		j.told <- f
	}
}
func (j *judge) count(f fault.Kind) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.faults[f]
}

func open(t testing.TB, from, to host.Host) network.Stream {
	t.Helper()
	connect(t, from, to)
	s, err := from.NewStream(context.Background(), to.ID(), wire.Protocol120)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestMalformedMessageEndsTheStream(t *testing.T) {
	j := &judge{}
	h, evil := loopback(t), loopback(t)
	run(t, h, exchange.Options{OnFault: j.Report})
	for _, in := range [][]byte{{3, 0xff, 0xff, 0xff}, binary.AppendUvarint(nil, 1<<40), {2, 0x0a, 200}} {
		s := open(t, evil, h)
		s.Write(in)
		waitReset(t, s)
	}
	if n := j.count(fault.ExchangeMalformed); n != 3 {
		t.Errorf("%d faults were reported", n)
	}
	large := &wire.Message{Payloads: []wire.Payload{{Prefix: cid.Prefix{Version: 1, Codec: cid.Raw, MhType: 0x12, MhLength: 32}, Data: make([]byte, block.SizeMax+1)}}}
	s := open(t, evil, h)
	if err := wire.NewWriter(s, wire.Protocol120).Write(large); err != nil {
		t.Fatal(err)
	}
	waitReset(t, s)
	if n := j.count(fault.ExchangeMalformed); n != 3 {
		t.Error("that others have larger blocks is held against them")
	}
}

// waitReset writes until the stream is known to be reset.
func waitReset(t testing.TB, s network.Stream) {
	t.Helper()
	waitFor(t, func() bool { _, err := s.Write([]byte{0}); return err != nil })
}

// TestSlowLoris: a message that trickles is cut off; silence between messages
// is not.
func TestSlowLoris(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		j := &judge{}
		h, evil := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		w.run(h, exchange.Options{OnFault: j.Report})
		idle, slow := open(t, evil, h), open(t, evil, h)
		idle.Write([]byte{0}) // an empty message
		slow.Write(binary.AppendUvarint(nil, 1<<20))
		began := time.Now()
		for {
			if _, err := slow.Write(make([]byte, 1000)); err != nil {
				break
			}
			<-time.After(time.Second) // virtual
			if time.Since(began) > time.Minute {
				t.Fatal("still reading")
			}
		}
		if d := time.Since(began); d > 15*time.Second || j.count(fault.ExchangeSlow) != 1 {
			t.Errorf("cut off after %v, %d faults", d, j.count(fault.ExchangeSlow))
		}
		if _, err := idle.Write([]byte{0}); err != nil {
			t.Errorf("the idle stream was cut: %v", err)
		}
	})
}

// TestHugeWantlist: an entry over the limit of what is kept is answered, and
// the others too.
func TestHugeWantlist(t *testing.T) {
	h, evil := loopback(t), loopback(t)
	other, store := blockstore.NewMem(), blockstore.NewMem()
	missing := fill(t, other, 3000, 10)
	have := fill(t, store, 100, 10)
	x := run(t, h, exchange.Options{Store: store})
	answers := make(chan wire.Message, 100)
	evil.SetStreamHandler(wire.Protocol120, func(s network.Stream) {
		r := wire.NewReader(s)
		for {
			n, err := r.Length()
			if err != nil {
				return
			}
			m, err := r.Body(n, nil)
			if err != nil {
				return
			}
			answers <- m
		}
	})
	s := open(t, evil, h)
	var m wire.Message
	for _, c := range append(missing, have...) {
		m.Entries = append(m.Entries, wire.Entry{Cid: c, SendDontHave: true})
	}
	if err := wire.NewWriter(s, wire.Protocol120).Write(&m); err != nil {
		t.Fatal(err)
	}
	said := make(map[cid.Cid]int)
	end := time.After(20 * time.Second)
	for len(said) < len(m.Entries) {
		select {
		case a := <-answers:
			for _, p := range a.Presences {
				said[p.Cid]++
			}
			for _, p := range a.Payloads {
				b, err := p.Block()
				if err != nil {
					t.Fatal(err)
				}
				said[b.Cid()]++
			}
		case <-end:
			t.Fatalf("%d of %d wants were answered", len(said), len(m.Entries))
		}
	}
	for c, n := range said {
		if n != 1 {
			t.Errorf("%s was answered %d times", c, n)
		}
	}
	if w := x.Stats().Table[0].Wants; w > 1024 {
		t.Errorf("%d wants are kept", w)
	}
}

// TestCorruptPeerIsBanned: one peer sends other bytes than were asked for, the
// fetch succeeds from another.
func TestCorruptPeerIsBanned(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	j := &judge{}
	h, evil, seed := loopback(t), loopback(t), loopback(t)
	store, junk := blockstore.NewMem(), blockstore.NewMem()
	cids := fill(t, store, 30, 10000)
	fill(t, junk, 1, 1)
	x := run(t, h, exchange.Options{Store: blockstore.NewMem(), OnFault: j.Report})
	answering(t, evil, func(e wire.Entry) *wire.Payload {
		return &wire.Payload{Prefix: e.Cid.Prefix(), Data: []byte("not " + e.Cid.String())}
	})
	connect(t, h, evil)
	waitFor(t, func() bool { return x.Stats().Peers == 1 })
	// The seed waits, or it may have sent everything before the other peer is asked three times.
	banned := make(chan struct{})
	run(t, seed, exchange.Options{Store: lateStore{store, banned}})
	connect(t, h, seed)
	var fetch sync.WaitGroup
	fetch.Go(func() { getAll(ctx, t, x.Session(ctx), cids) })
	func() {
		defer fetch.Wait()
		defer close(banned)
		waitFor(t, func() bool { return h.Network().Connectedness(evil.ID()) != network.Connected })
	}()
	if j.count(fault.ExchangeJunk) < 3 {
		t.Errorf("faults: %v", j.faults)
	}
}

// lateStore finds no block before a channel is closed.
type lateStore struct {
	blockstore.Store
	ready <-chan struct{}
}

func (s lateStore) Size(ctx context.Context, c cid.Cid) (int, error) {
	<-s.ready
	return s.Store.Size(ctx, c)
}

// answering has h answer each want with a payload of f's making.
func answering(t testing.TB, h host.Host, f func(wire.Entry) *wire.Payload) {
	h.SetStreamHandler(wire.Protocol120, func(s network.Stream) {
		go func() {
			out, err := h.NewStream(context.Background(), s.Conn().RemotePeer(), wire.Protocol120)
			if err != nil {
				return
			}
			r, w := wire.NewReader(s), wire.NewWriter(out, wire.Protocol120)
			for {
				n, err := r.Length()
				if err != nil {
					return
				}
				m, err := r.Body(n, nil)
				if err != nil {
					return
				}
				var reply wire.Message
				for _, e := range m.Entries {
					if !e.Cancel {
						if p := f(e); p != nil {
							reply.Payloads = append(reply.Payloads, *p)
						}
					}
				}
				if w.Write(&reply) != nil {
					return
				}
			}
		}()
	})
}

// TestLiarsAndSeed: peers that say that they have everything, and send nothing,
// beside one honest seed.
func TestLiarsAndSeed(t *testing.T) {
	for _, n := range testbed.Size([]int{4}, []int{1, 4}) {
		inWorld(t, 50*time.Millisecond, func(w *world) {
			store := blockstore.NewMem()
			cids := fill(t, store, 64, 256<<10)
			h := w.host(100*mbit, 100*mbit)
			x := w.run(h, exchange.Options{})
			for range n {
				liar := w.host(100*mbit, 100*mbit)
				sayingHave(liar)
				connect(t, h, liar)
			}
			connect(t, h, w.seed(100*mbit, 100*mbit, store))
			synctest.Wait()
			began := time.Now()
			getAll(w.ctx, t, x.Session(w.ctx), cids)
			limit := 50*time.Millisecond + linkTime(64*256<<10, 100*mbit)
			if took := report(t, x, began, limit); took > 3*limit {
				t.Errorf("%d liars: took %v, limit %v", n, took, limit)
			}
		})
	}
}

// sayingHave has h answer HAVE to every want, and nothing more.
func sayingHave(h host.Host) {
	h.SetStreamHandler(wire.Protocol120, func(s network.Stream) {
		out, err := h.NewStream(context.Background(), s.Conn().RemotePeer(), wire.Protocol120)
		if err != nil {
			return
		}
		r, w := wire.NewReader(s), wire.NewWriter(out, wire.Protocol120)
		for {
			n, err := r.Length()
			if err != nil {
				return
			}
			m, err := r.Body(n, nil)
			if err != nil {
				return
			}
			var reply wire.Message
			for _, e := range m.Entries {
				reply.Presences = append(reply.Presences, wire.Presence{Cid: e.Cid, Have: true})
			}
			if w.Write(&reply) != nil {
				return
			}
		}
	})
}

// TestLateBlock: what was asked for is no junk when it comes minutes after it was wanted, over another
// connection.
func TestLateBlock(t *testing.T) {
	inWorld(t, 50*time.Millisecond, func(w *world) {
		j, store := &judge{}, blockstore.NewMem()
		cids := fill(t, store, 6, 1000)
		unasked := cids[5]
		h, slow := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		x := w.run(h, exchange.Options{OnFault: j.Report})
		var asked sync.Map // by CID, the end of the download that waits for it
		answering(t, slow, func(e wire.Entry) *wire.Payload {
			if cancel, ok := asked.Load(e.Cid); ok {
				time.AfterFunc(time.Second, cancel.(context.CancelFunc))
			}
			return nil
		})
		connect(t, h, slow)
		synctest.Wait()
		for _, c := range cids[:5] {
			ctx, cancel := context.WithCancel(w.ctx)
			asked.Store(c, cancel)
			if _, err := x.Session(ctx).Get(ctx, c); !errors.Is(err, context.Canceled) {
				t.Fatalf("the peer was not asked: %v", err)
			}
			cancel()
		}
		if err := h.Network().ClosePeer(slow.ID()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		out := wire.NewWriter(open(t, slow, h), wire.Protocol120)
		send := func(c cid.Cid) {
			t.Helper()
			b, err := store.Get(w.ctx, c)
			if err != nil {
				t.Fatal(err)
			}
			if err := out.Write(&wire.Message{Payloads: []wire.Payload{{Prefix: c.Prefix(), Data: b.RawData()}}}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		for _, c := range cids[:5] {
			send(c)
		}
		if n := j.count(fault.ExchangeJunk); n > 0 {
			t.Errorf("%d late blocks are taken for junk", n)
		}
		if send(unasked); j.count(fault.ExchangeJunk) != 1 {
			t.Error("a block that nobody asked for is not")
		}
	})
}
