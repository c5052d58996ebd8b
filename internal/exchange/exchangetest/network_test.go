package exchangetest_test

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

const mbit = 1e6 / 8 // bytes/s

// pair is two connected nodes, of which the seed has a file.
type pair struct {
	*exchangetest.Network
	seed, reader *exchangetest.Node
	file         *exchangetest.File
}

// withPair runs a test with the swarm, and with bitswap alone.
func withPair(t *testing.T, line exchangetest.Line, size int, test func(*testing.T, pair)) {
	line.RTT, line.PieceSize = 30*time.Millisecond, 16<<10
	for name, protocols := range map[string]exchangetest.Protocols{"swarm": exchangetest.Both, "bitswap": exchangetest.BitswapOnly} {
		t.Run(name, func(t *testing.T) {
			w, o := exchangetest.New(9), exchangetest.Options{Line: line, Protocols: protocols, Search: true}
			w.OnError = func(err error) { t.Error(err) }
			p := pair{w, w.Add(o), w.Add(o), w.File(1000, size, 256<<10)}
			p.seed.KeepFile(p.file)
			w.Connect(p.seed, p.reader)
			test(t, p)
		})
	}
}

func (p pair) fetch(within time.Duration) *exchangetest.Fetch {
	f := p.reader.Fetch(p.file.Cids(), within, nil)
	p.Run(time.Minute, f.Over)
	return f
}

// A transfer takes about what the slower line allows, and uses the swarm where there is one.
func TestLine(t *testing.T) {
	for _, c := range []struct {
		up, down, loss float64
		min, max       time.Duration
	}{
		{10, 0, 0, 6700 * time.Millisecond, 8 * time.Second},
		{0, 10, 0, 6700 * time.Millisecond, 8 * time.Second},
		{40, 20, 0, 3350 * time.Millisecond, 4500 * time.Millisecond},
		{0, 0, 0, 0, time.Second},
		{10, 0, 0.02, 6700 * time.Millisecond, 20 * time.Second},
	} {
		withPair(t, exchangetest.Line{Up: c.up * mbit, Down: c.down * mbit, Loss: c.loss}, 8<<20, func(t *testing.T, p pair) {
			if f := p.fetch(time.Minute); f.Took < c.min || f.Took > c.max || !f.OK() {
				t.Errorf("%+v: took %v, failed %v", c, f.Took, f.Failed)
			}
			if m := p.reader.Swarm; p.reader.Protocols == exchangetest.Both && m.Stats().LeavesIn != 32 {
				t.Errorf("%d of 32 leaves came from the swarm", m.Stats().LeavesIn)
			}
		})
	}
}

func TestChangedLine(t *testing.T) {
	withPair(t, exchangetest.Line{Up: 40 * mbit, Down: 40 * mbit}, 8<<20, func(t *testing.T, p pair) {
		p.After(time.Second, func() { p.seed.Up = 4 * mbit })
		if f := p.fetch(time.Minute); f.Took < 5*time.Second || !f.OK() {
			t.Errorf("took %v, failed %v", f.Took, f.Failed)
		}
	})
}

// A crash is noticed after KeepAlive, and the node serves its store again unless it has lost it.
func TestCrash(t *testing.T) {
	for _, keep := range []bool{true, false} {
		withPair(t, exchangetest.Line{}, 1<<20, func(t *testing.T, p pair) {
			p.KeepAlive = 10 * time.Second
			p.Run(time.Second, nil)
			p.seed.Crash()
			if p.Run(9*time.Second, nil); !p.reader.Connected(p.seed) {
				t.Error("the crash was noticed before KeepAlive")
			}
			if p.Run(2*time.Second, nil); p.reader.Connected(p.seed) || p.reader.Bitswap.Stats().Peers != 0 {
				t.Error("the crash was not noticed")
			}
			if p.seed.Start(); !keep {
				clear(p.seed.Store)
			}
			if !p.Connect(p.reader, p.seed) {
				t.Error("not connected again")
			}
			if f := p.fetch(time.Minute); f.OK() != keep {
				t.Errorf("kept %v, failed %v", keep, f.Failed)
			}
		})
	}
}

// A peer is back before its crash was noticed. What was asked of its former life is asked again.
func TestUnnoticedRestart(t *testing.T) {
	withPair(t, exchangetest.Line{Up: 10 * mbit, Down: 10 * mbit}, 4<<20, func(t *testing.T, p pair) {
		p.After(time.Second, p.seed.Crash)
		p.After(2*time.Second, func() {
			p.seed.Start()
			p.Connect(p.seed, p.reader)
		})
		if f := p.fetch(time.Minute); !f.OK() {
			t.Errorf("failed: %v", f.Failed)
		}
	})
}

// A fetch that is not over in time fails the network, with seed and time.
func TestDeadline(t *testing.T) {
	withPair(t, exchangetest.Line{Up: 0.064 * mbit}, 4<<20, func(t *testing.T, p pair) {
		p.OnError = nil
		p.fetch(20 * time.Second)
		if err := p.Err(); err == nil || !strings.HasPrefix(err.Error(), "seed 9, at 20s") || !strings.Contains(err.Error(), "not answered") {
			t.Errorf("got %v", err)
		}
	})
}

// TestMemory bounds what an idle node with eight connections costs.
func TestMemory(t *testing.T) {
	const degree, most = 8, 40 << 10 // bytes
	nodes := testbed.Size(1000, 10_000)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	w := exchangetest.New(1)
	w.CheckEvery = 0
	for range nodes {
		w.Add(exchangetest.Options{})
	}
	for i, n := range w.Nodes {
		for k := range degree / 2 {
			w.Connect(n, w.Nodes[(i+1+k*k*k)%nodes])
		}
	}
	if err := w.Settle(time.Minute); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	if each := int(after.HeapAlloc-before.HeapAlloc) / nodes; each > most {
		t.Errorf("%d bytes for each node, want at most %d", each, most)
	}
	runtime.KeepAlive(w)
}
