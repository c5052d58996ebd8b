package exchange_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// helia behaves as @helia/bitswap does. It speaks bitswap 1.2 only, asks once for each block,
// never cancels, ignores presences, and resets a stream on which no message has been completed
// for ten seconds.
type helia struct {
	t         *testing.T
	host, far host.Host
	blocks    chan cid.Cid
}

func newHelia(t *testing.T, h, far host.Host) *helia {
	p := &helia{t: t, host: h, far: far, blocks: make(chan cid.Cid, 1<<16)}
	h.SetStreamHandler(wire.Protocol120, func(s network.Stream) {
		defer s.Reset()
		for r := wire.NewReader(s); ; {
			s.SetReadDeadline(time.Now().Add(10 * time.Second))
			n, err := r.Length()
			if err != nil {
				return
			}
			m, err := r.Body(n, nil)
			if err != nil {
				return
			}
			for _, payload := range m.Payloads {
				b, _ := payload.Block() // the zero block is not awaited
				p.blocks <- b.Cid()
			}
		}
	})
	return p
}

func (p *helia) send(m *wire.Message) {
	p.t.Helper()
	s := open(p.t, p.host, p.far)
	if err := wire.NewWriter(s, wire.Protocol120).Write(m); err != nil {
		p.t.Fatal(err)
	}
	s.Close()
}

func (p *helia) ask(sendDontHave bool, cids ...cid.Cid) {
	p.t.Helper()
	var m wire.Message
	for _, c := range cids {
		m.Entries = append(m.Entries, wire.Entry{Cid: c, Priority: 1, SendDontHave: sendDontHave})
	}
	p.send(&m)
}

func (p *helia) await(cids ...cid.Cid) {
	p.t.Helper()
	missing := make(map[cid.Cid]bool)
	for _, c := range cids {
		missing[c] = true
	}
	for len(missing) > 0 {
		select {
		case c := <-p.blocks:
			delete(missing, c)
		case <-time.After(time.Minute):
			p.t.Fatalf("%d of %d blocks did not come", len(missing), len(cids))
		}
	}
}

func TestHeliaOnASlowLink(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		p := newHelia(t, w.host(10*mbit, 2*mbit), w.seed(100*mbit, 100*mbit, store))
		for _, c := range fill(t, store, 4, 2000) { // quick replies deepen the pipeline
			p.ask(true, c)
			p.await(c)
		}
		for _, count := range []int{1, 4} {
			time.Sleep(8 * time.Second)
			cids := fill(t, store, count, 1<<20)
			p.ask(true, cids...)
			p.await(cids...)
		}
	})
}

// confirmTime is how late a lateHost's peers confirm a stream.
const confirmTime = 150 * time.Millisecond

// A lateHost's streams close late, as if a busy browser had to confirm their protocol first.
type lateHost struct{ host.Host }

func (h lateHost) NewStream(ctx context.Context, p peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(ctx, p, protocols...)
	return lateStream{s}, err
}

type lateStream struct{ network.Stream }

func (s lateStream) Close() error {
	time.Sleep(confirmTime)
	return s.Stream.Close()
}

// Helia gets a stream for each message. The next block must not wait until Helia has confirmed that stream.
func TestHeliaConfirmsLate(t *testing.T) {
	inWorld(t, 10*time.Millisecond, func(w *world) {
		const blocks = 12
		store, seed := blockstore.NewMem(), w.host(100*mbit, 100*mbit)
		w.run(lateHost{seed}, exchange.Options{Store: store})
		p := newHelia(t, w.host(100*mbit, 100*mbit), seed)
		cids := fill(t, store, blocks, 1<<20)

		began := time.Now()
		p.ask(true, cids...)
		p.await(cids...)
		if took := time.Since(began); took >= blocks*confirmTime {
			t.Errorf("%d blocks took %v, want less than %v for each", blocks, took, confirmTime)
		}
	})
}

func TestHeliaAsksEarly(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		store, h := blockstore.NewMem(), w.host(100*mbit, 100*mbit)
		x := w.run(h, exchange.Options{Store: store})
		p := newHelia(t, w.host(100*mbit, 100*mbit), h)
		for _, sendDontHave := range []bool{true, false} {
			b, err := block.New(fmt.Appendf(make([]byte, 2000), "%v", sendDontHave), block.Prefix{Codec: cid.DagProtobuf, V0: true})
			if err != nil {
				t.Fatal(err)
			}
			v1 := cid.NewCidV1(cid.DagProtobuf, b.Cid().Hash())
			p.ask(sendDontHave, b.Cid(), v1)
			time.Sleep(2 * time.Second)
			if err := store.Put(w.ctx, b); err != nil {
				t.Fatal(err)
			}
			x.Announce(b.Cid())
			p.await(b.Cid(), v1)
		}
	})
}

func TestDownloaderIsTrimmedLast(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		p := newHelia(t, w.host(100*mbit, 100*mbit), w.seed(100*mbit, 100*mbit, store))
		cids := fill(t, store, 1, 2000)
		p.ask(true, cids...)
		p.await(cids...)
		value := func() int { return p.far.ConnManager().GetTagInfo(p.host.ID()).Value }
		if value() <= 0 {
			t.Error("its connection is worth no more than an idle one")
		}
		if time.Sleep(4 * time.Minute); value() != 0 {
			t.Errorf("its connection is still worth %d", value())
		}
	})
}

// TestStaleWants fills the ledger with wants that are neither answered nor cancelled.
func TestStaleWants(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		store := blockstore.NewMem()
		p := newHelia(t, w.host(100*mbit, 100*mbit), w.seed(100*mbit, 100*mbit, store))
		p.ask(false, fill(t, blockstore.NewMem(), 1500, 10)...)
		time.Sleep(time.Second)
		cids := fill(t, store, 1, 2000)
		p.ask(true, cids...)
		p.await(cids...)
	})
}

// TestLongLists sends messages that are as long as boxo and Helia make them.
func TestLongLists(t *testing.T) {
	j, store, h := &judge{}, blockstore.NewMem(), loopback(t)
	cids := fill(t, store, 45_000, 10)
	run(t, h, exchange.Options{Store: store, OnFault: j.Report})
	p := newHelia(t, loopback(t), h)
	var m wire.Message
	for _, c := range cids {
		m.Presences = append(m.Presences, wire.Presence{Cid: c})
	}
	p.send(&m)
	p.ask(true, cids...)
	p.await(cids...)
	if n := j.count(fault.ExchangeMalformed) + j.count(fault.ExchangeFlood); n > 0 {
		t.Errorf("%d faults", n)
	}
}

// TestSlowSender sends a block at the lowest rate at which boxo goes on.
func TestSlowSender(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		j, h := &judge{}, w.host(100*mbit, 100*mbit)
		w.run(h, exchange.Options{OnFault: j.Report})
		s := open(t, w.host(100*mbit, 100*mbit), h)
		m := wire.Message{Payloads: []wire.Payload{{Prefix: fill(t, blockstore.NewMem(), 1, 1)[0].Prefix(), Data: make([]byte, 1<<20)}}}
		if err := wire.NewWriter(trickle{s}, wire.Protocol120).Write(&m); err != nil || j.count(fault.ExchangeSlow) > 0 {
			t.Errorf("cut off: %v", err)
		}
	})
}

// trickle writes 100 kbit/s.
type trickle struct{ network.Stream }

func (s trickle) Write(p []byte) (n int, err error) {
	for m := 0; n < len(p) && err == nil; n += m {
		m, err = s.Stream.Write(p[n:min(len(p), n+12_500)])
		time.Sleep(time.Duration(m) * time.Second / 12_500)
	}
	return n, err
}

// TestManyCodecs wants blocks of many codecs at once, as any user of a gateway can make a node do.
func TestManyCodecs(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		j, store, h := &judge{}, blockstore.NewMem(), w.host(100*mbit, 100*mbit)
		x := w.run(h, exchange.Options{OnFault: j.Report})
		connect(t, h, w.seed(100*mbit, 100*mbit, store))
		synctest.Wait()
		ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
		defer cancel()
		var gets sync.WaitGroup
		for i, c := range fill(t, store, 300, 10) {
			gets.Go(func() {
				if _, err := x.Session(ctx).Get(ctx, cid.NewCidV1(uint64(0x300000+i), c.Hash())); err != nil {
					t.Error(err)
				}
			})
		}
		gets.Wait()
		if n := j.count(fault.ExchangeJunk); n > 0 {
			t.Errorf("%d answers were taken for junk", n)
		}
	})
}
