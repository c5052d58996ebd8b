package fabric_test

import (
	"bytes"
	"context"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

const (
	packet = 1400 // bytes of data
	ms     = time.Millisecond
	// payload is the share of a line's rate that headers leave.
	payload = 1400.0 / 1460
)

func congested(seed uint64) fabric.Options { return fabric.Options{Congestion: true, Seed: seed} }

// rates keeps the pipes full, and returns the bits/s of each over a period, after a warm-up of a quarter of that.
func rates(period time.Duration, pipes ...*pipe) []float64 {
	read := make([]atomic.Int64, len(pipes))
	for i, p := range pipes {
		go func() {
			for chunk := make([]byte, p.write); ; {
				if _, err := p.from.Write(chunk); err != nil {
					return
				}
			}
		}()
		go func() {
			for chunk := make([]byte, 1<<16); ; {
				n, err := p.to.Read(chunk)
				if err != nil {
					return
				}
				read[i].Add(int64(n))
			}
		}()
	}

	time.Sleep(period / 4)
	for i := range read {
		read[i].Store(0)
	}
	time.Sleep(period)
	var all []float64
	for i := range read {
		all = append(all, float64(read[i].Load())*8/period.Seconds())
	}
	return all
}

func (n *bareNet) within(what string, got, want, tolerance float64) {
	n.t.Helper()
	n.t.Logf("%s: %.4g, %.2f times the expected", what, got, got/want)
	if math.Abs(got/want-1) > tolerance {
		n.t.Errorf("%s: %.4g, want %.4g within %.0f %%", what, got, want, 100*tolerance)
	}
}

// TestSlowStart: a window of 10 packets doubles in each round trip, so k flights carry 10(2^k - 1) packets. The window
// lasts while the connection is busy, and starts over after a pause. Whole frames can leave a tenth of it unused, so
// the larger sizes stay that far below a flight's end.
func TestSlowStart(t *testing.T) {
	const rtt = 100 * ms
	onBareNet(t, congested(1), rtt, func(n *bareNet) {
		p := n.pipe(n.peer(fabric.Line{}), n.peer(fabric.Line{}))
		for _, packets := range []int{1, 10, 12, 28, 35, 65, 140, 550, 700, 2200} {
			time.Sleep(time.Second)
			flights := math.Ceil(math.Log2(float64(packets)/10 + 1))
			want := time.Duration(flights)*rtt - rtt/2
			if took := p.transfer(packets * packet); took != want {
				n.t.Errorf("%d packets took %v, want %v", packets, took, want)
			}
		}
		time.Sleep(rtt)
		if took := p.transfer(600 * packet); took != rtt/2 {
			n.t.Errorf("without a pause, 600 packets took %v, want one flight", took)
		}
	})
}

// TestRateUnderLoss: the mean window is that of Mathis et al., 1.22/√p, or CUBIC's where that is larger (RFC 9438,
// section 5). Both assume evenly spaced losses; random ones leave a somewhat larger window.
func TestRateUnderLoss(t *testing.T) {
	for _, c := range []struct {
		loss   float64
		rtt    time.Duration
		period time.Duration
	}{
		{0.01, 20 * ms, 8 * time.Second},
		{0.01, 100 * ms, 40 * time.Second},
		{0.03, 50 * ms, 50 * time.Second},
		{0.001, 400 * ms, 300 * time.Second},
	} {
		onBareNet(t, congested(1), c.rtt, func(n *bareNet) {
			p := n.pipe(n.peer(fabric.Line{Loss: c.loss}), n.peer(fabric.Line{}))
			window := rates(c.period, p)[0] / 8 / packet * c.rtt.Seconds()
			reno := math.Sqrt(1.5 / c.loss)
			cubic := 1.054 * math.Pow(c.rtt.Seconds()/c.loss, 0.75)
			n.t.Logf("loss %v, round trip %v", c.loss, c.rtt)
			n.within("window", window, max(reno, cubic), 0.3)
		})
	}
}

// TestFairShares: three senders fill a bottleneck, and get similar shares of it.
func TestFairShares(t *testing.T) {
	const rate = 6 * mbit
	own := fabric.Line{Up: 100 * mbit, Jitter: 2 * ms}
	for name, c := range map[string]struct{ exit, entry fabric.Bottleneck }{
		"exit":    {exit: fabric.Bottleneck{Up: rate}},
		"entry":   {entry: fabric.Bottleneck{Down: rate}},
		"policer": {exit: fabric.Bottleneck{Up: rate, Bucket: 50_000}},
	} {
		onBareNet(t, congested(1), 40*ms, func(n *bareNet) {
			from, to := own, own
			from.Shared, to.Shared = c.exit, c.entry
			var pipes []*pipe
			for range 3 {
				pipes = append(pipes, n.pipe(n.peer(from), n.peer(to)))
			}
			got := rates(time.Minute, pipes...)
			n.within(name+", sum", got[0]+got[1]+got[2], rate*payload, 0.05)
			n.within(name+", least share", slices.Min(got), rate*payload/3, 0.25)
		})
	}
}

// TestRecovery: a loss that a later packet reveals costs a round trip, and one at the end a timeout.
func TestRecovery(t *testing.T) {
	const rtt = 60 * ms
	for _, c := range []struct {
		name    string
		packets int
		want    time.Duration
	}{{"beside a packet that arrives", 2, rtt + rtt/2}, {"alone", 1, 200*ms + rtt/2}} {
		onBareNet(t, congested(1), rtt, func(n *bareNet) {
			from := n.peer(fabric.Line{})
			p := n.pipe(from, n.peer(fabric.Line{}))
			time.Sleep(time.Second)

			// The bucket holds two packets, and refills within a round trip. The last packet is the third.
			from.SetLine(fabric.Line{Up: mbit, Bucket: 3000})
			_, err := p.from.Write(make([]byte, (3-c.packets)*packet))
			must.Succeed(n.t, err)
			began := time.Now()
			_, err = p.from.Write(make([]byte, c.packets*packet))
			must.Succeed(n.t, err)
			_, err = io.CopyN(io.Discard, p.to, 3*packet)
			must.Succeed(n.t, err)
			if took, lost := time.Since(began), from.Traffic().Lost; took != c.want || lost != 1 {
				n.t.Errorf("%s: took %v with %d losses, want %v with one", c.name, took, lost, c.want)
			}
		})
	}
}

// TestEveryByteArrives: through loss, queues, policers and a cut, a stream delivers exactly what was written. A seed
// repeats the trace.
func TestEveryByteArrives(t *testing.T) {
	sent := make([]byte, 200_000) // fits into the connection's buffer
	rand.NewChaCha8([32]byte{}).Read(sent)
	run := func(seed uint64) (trace [32]byte) {
		rng := rand.New(rand.NewPCG(seed, 0))
		line := func() fabric.Line {
			return fabric.Line{
				Up: rng.IntN(3) * mbit, Down: rng.IntN(3) * mbit, Jitter: time.Duration(rng.IntN(9)) * ms,
				Loss: float64(rng.IntN(3)) * 0.05, Burst: rng.IntN(3), Bucket: rng.IntN(2) * 5000,
				Shared: fabric.Bottleneck{Up: rng.IntN(2) * mbit, Down: rng.IntN(2) * mbit, Bucket: rng.IntN(2) * 9000},
			}
		}
		onBareNet(t, congested(seed), time.Duration(rng.IntN(3))*50*ms, func(n *bareNet) {
			from, to := n.peer(line()), n.peer(line())
			p := n.pipe(from, to)
			got := make([]byte, len(sent))
			read := make(chan error)
			go func() {
				_, err := io.ReadFull(p.to, got)
				read <- err
			}()

			_, err := p.from.Write(sent)
			must.Succeed(n.t, err)
			time.Sleep(100*ms + 1)
			to.SetGroup(1)
			n.SetCut(int(seed%2), int(1-seed%2), fabric.OneWay)
			time.Sleep(3 * time.Second)
			n.SetCut(0, 1, fabric.Open)

			if err := <-read; err != nil || !bytes.Equal(got, sent) {
				n.t.Errorf("seed %d: wrong bytes, or %v", seed, err)
			}
			trace = n.Trace()
		})
		return trace
	}
	for seed := range uint64(100) {
		if first, second := run(seed), run(seed); first != second {
			t.Errorf("seed %d: two runs differ", seed)
		}
	}
}

// TestCloseUnderLoss: the other end hears of a close, although packets before it are lost.
func TestCloseUnderLoss(t *testing.T) {
	onBareNet(t, congested(1), 50*ms, func(n *bareNet) {
		p := n.pipe(n.peer(fabric.Line{Loss: 0.1}), n.peer(fabric.Line{}))
		const size = 100_000
		_, err := p.from.Write(make([]byte, size))
		must.Succeed(n.t, err)
		must.Succeed(n.t, p.conn.Close())
		began := time.Now()
		if got, err := io.Copy(io.Discard, p.to); got < size/2 || err == nil || time.Since(began) > time.Minute {
			n.t.Errorf("read %d bytes, and then %v after %v", got, err, time.Since(began))
		}
	})
}

// TestHopelessLoss: a connection that gets nothing through ends.
func TestHopelessLoss(t *testing.T) {
	onBareNet(t, congested(1), 50*ms, func(n *bareNet) {
		from := n.peer(fabric.Line{})
		p := n.pipe(from, n.peer(fabric.Line{}))
		from.SetLine(fabric.Line{Loss: 0.9999})
		_, err := p.from.Write([]byte("lost"))
		must.Succeed(n.t, err)
		began := time.Now()
		_, err = p.to.Read(make([]byte, 1))
		if took := time.Since(began); err == nil || took < 30*time.Second || took > 45*time.Second {
			n.t.Errorf("got %v after %v", err, took)
		}
	})
}

// TestHolePunch: a dial passes a NAT only if both peers punch, and the fabric allows that.
func TestHolePunch(t *testing.T) {
	for _, c := range []struct{ allowed, mutual bool }{{true, true}, {true, false}, {false, true}} {
		onBareNet(t, fabric.Options{HolePunching: c.allowed}, 50*ms, func(n *bareNet) {
			a, b := n.peer(fabric.Line{NoInbound: true}), n.peer(fabric.Line{NoInbound: true})
			punch := network.WithSimultaneousConnect(n.t.Context(), true, "test")
			dial := func(ctx context.Context, from, to *barePeer) error {
				_, err := from.transport.Dial(ctx, to.listener.Multiaddr(), to.id)
				return err
			}
			if c.mutual {
				go dial(punch, b, a)
			} else {
				go dial(n.t.Context(), b, a)
			}
			if err := dial(punch, a, b); (err == nil) != (c.allowed && c.mutual) {
				n.t.Errorf("%+v: %v", c, err)
			}
		})
	}
}
