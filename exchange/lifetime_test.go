package exchange_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

func TestClosedSessionLeavesNothing(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		x, cids := w.run(w.host(100*mbit, 100*mbit), exchange.Options{}), fill(t, blockstore.NewMem(), 2, 100)
		ctx, cancel := context.WithCancel(w.ctx)
		s := x.Session(ctx)
		cancel()
		synctest.Wait()
		s.Prefetch(w.ctx, cids[0])
		if _, err := s.Get(w.ctx, cids[1]); !errors.Is(err, context.Canceled) {
			t.Errorf("get: %v", err)
		}
		if s := x.Stats(); s.Sessions+s.Wants+s.Waiting > 0 {
			t.Errorf("%d sessions, %d wants and %d waits are left", s.Sessions, s.Wants, s.Waiting)
		}
	})
}

// A DAG that was collected is fetched as a whole again, not block by block.
func TestFetchAfterCollection(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		store, mine := blockstore.NewMem(), blockstore.NewMem()
		root := file(t, store, 1, 1<<20, 1<<16)
		seed, h := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		w.run(seed, exchange.Options{Store: store, Links: linksOf})
		x := w.run(h, exchange.Options{Store: mine, Links: linksOf})
		connect(t, h, seed)
		for range 2 {
			synctest.Wait()
			fetch(w.ctx, t, x, mine, root)
			if err := errors.Join(x.Flush(w.ctx), mine.Delete(w.ctx, append(leavesOf(t, store, root), root)...)); err != nil {
				t.Fatal(err)
			}
		}
		if n := x.Stats().Swarm.LeavesIn; n != 32 {
			t.Errorf("%d leaves came by the swarm, want 16 twice", n)
		}
	})
}

// A peer does not get a fresh allowance of questions with each stream.
func TestLimitsOutliveStreams(t *testing.T) {
	inWorld(t, 2*time.Millisecond, func(w *world) {
		h, flooder := w.host(1000*mbit, 1000*mbit), w.host(1000*mbit, 1000*mbit)
		x := w.run(h, exchange.Options{})
		synctest.Wait()
		var m wire.Message
		for _, c := range fill(t, blockstore.NewMem(), 4000, 16) {
			m.Entries = append(m.Entries, wire.Entry{Cid: c})
		}
		began := time.Now()
		for range 20 {
			s := open(t, flooder, h)
			if err := errors.Join(wire.NewWriter(s, wire.Protocol120).Write(&m), s.CloseWrite()); err != nil {
				t.Fatal(err)
			}
			io.Copy(io.Discard, s)
			time.Sleep(30 * time.Millisecond) // so that no two streams are open at once
		}
		took := time.Since(began)
		if n, most := x.Stats().WantsIn, 3*4096+20_000*took.Seconds(); n == 0 || float64(n) > most {
			t.Errorf("%d wants were taken in %v, the limit is %.0f", n, took, most)
		}
	})
}

func TestRefusedRunStopsTheExchange(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		x := exchange.New(w.host(100*mbit, 100*mbit), exchange.Options{Store: blockstore.NewMem(), Limits: exchange.Limits{UpBytesPerSec: 1}})
		if err := x.Run(w.ctx); !errors.Is(err, exchange.ErrLimits) {
			t.Fatalf("run: got %v, want ErrLimits", err)
		}

		c := fill(t, blockstore.NewMem(), 1, 100)[0]
		if _, err := x.Session(w.ctx).Get(w.ctx, c); !errors.Is(err, exchange.ErrStopped) {
			t.Errorf("get: got %v, want ErrStopped", err)
		}
	})
}
