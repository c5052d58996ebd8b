package fabric_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// strict is the default model of the simulator.
func strict() fabric.Options { return fabric.Options{Congestion: true, Strict: true, Seed: 1} }

func TestUplinkIsSharedByBytes(t *testing.T) {
	for _, size := range []int{200, 1000, 4096} {
		onBareNet(t, strict(), 40*ms, func(n *bareNet) {
			from := n.peer(fabric.Line{Up: 5 * mbit})
			small, bulk := n.pipe(from, n.peer(fabric.Line{})), n.pipe(from, n.peer(fabric.Line{}))
			small.write = size
			n.within(fmt.Sprint("writes of ", size), rates(8*time.Second, small, bulk)[0], 5*mbit*payload/2, 0.05)
		})
	}
}

func TestSparseFlowWaitsForOnePacket(t *testing.T) {
	onBareNet(t, strict(), 40*ms, func(n *bareNet) {
		from := n.peer(fabric.Line{Up: mbit})
		var pipes []*pipe
		for range 9 {
			pipes = append(pipes, n.pipe(from, n.peer(fabric.Line{})))
		}
		rates(time.Second, pipes[1:]...)
		for range 20 {
			if took := pipes[0].transfer(32); took > 20*ms+13*ms {
				n.t.Errorf("a ping beside eight uploads takes %v one way", took)
			}
		}
	})
}

func TestWindowGrowsWithThePath(t *testing.T) {
	onBareNet(t, strict(), 200*ms, func(n *bareNet) {
		p := n.pipe(n.peer(fabric.Line{Up: 100 * mbit}), n.peer(fabric.Line{}))
		p.transfer(12 << 20)
		n.within("rate", rates(2*time.Second, p)[0], 100*mbit*payload, 0.05)
	})
}

func TestHandshakesLosePackets(t *testing.T) {
	for _, loss := range []float64{0.02, 0.1, 0.11} {
		onBareNet(t, strict(), 40*ms, func(n *bareNet) {
			const dials = 2000
			from, to := n.peer(fabric.Line{Loss: loss}), n.peer(fabric.Line{})
			slow := 0.0
			for range dials {
				began := time.Now()
				if _, err := from.transport.Dial(n.t.Context(), to.listener.Multiaddr(), to.id); err == nil {
					must.Get(to.listener.Accept())
				}
				if time.Since(began) > 80*ms {
					slow++
				}
			}
			n.within("slow dials", slow/dials, 1-math.Pow(1-loss, 4), 0.2)
		})
	}
}

func TestUnansweredDialTimesOut(t *testing.T) {
	onBareNet(t, strict(), 40*ms, func(n *bareNet) {
		from, to := n.peer(fabric.Line{}), n.peer(fabric.Line{NoInbound: true})
		began := time.Now()
		_, err := from.transport.Dial(n.t.Context(), to.listener.Multiaddr(), to.id)
		if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != 5*time.Second {
			n.t.Errorf("%v after %v, want a timeout after 5s", err, time.Since(began))
		}
	})
}

func TestCloseDiscardsTheBacklog(t *testing.T) {
	for size, arrives := range map[int]bool{1000: true, 200_000: false} {
		onBareNet(t, strict(), 40*ms, func(n *bareNet) {
			p := n.pipe(n.peer(fabric.Line{Up: mbit}), n.peer(fabric.Line{}))
			_, err := p.from.Write(make([]byte, size))
			must.Succeed(n.t, err, p.from.Close(), p.conn.Close())
			got, err := io.ReadAll(p.to)
			if (len(got) == size) != arrives || errors.Is(err, network.ErrReset) == arrives {
				n.t.Errorf("%d of %d bytes arrive, and then %v", len(got), size, err)
			}
		})
	}
}

func TestBBRFillsALossyPath(t *testing.T) {
	for _, loss := range []float64{0, 0.01, 0.05} {
		onBareNet(t, strict(), 50*ms, func(n *bareNet) {
			p := n.pipe(n.peer(fabric.Line{Loss: loss}), n.peer(fabric.Line{Down: 10 * mbit}))
			var socket connstats.TCP
			if !p.conn.As(&socket) || !socket.UseBBR() {
				n.t.Fatal("the connection offers no BBR")
			}
			n.within("rate", rates(12*time.Second, p)[0], 10*mbit*payload, 0.15)
		})
	}
}

func TestStayWarm(t *testing.T) {
	onBareNet(t, strict(), 100*ms, func(n *bareNet) {
		p := n.pipe(n.peer(fabric.Line{StayWarm: true}), n.peer(fabric.Line{}))
		p.transfer(200 * packet)
		time.Sleep(time.Minute)
		if took := p.transfer(60 * packet); took != 50*ms {
			n.t.Errorf("after a pause, 60 packets take %v, want one flight", took)
		}
	})
}

// TestEchoThroughTrouble: writes of all sizes come back intact, although data and credits meet loss, queues and a cut.
func TestEchoThroughTrouble(t *testing.T) {
	sent := make([]byte, 700_000)
	rand.NewChaCha8([32]byte{}).Read(sent)
	for seed := range uint64(30) {
		rng, o := rand.New(rand.NewPCG(seed, 0)), strict()
		o.Seed = seed
		line := func() fabric.Line {
			return fabric.Line{Up: rng.IntN(3) * mbit, Down: rng.IntN(3) * mbit, Loss: float64(rng.IntN(3)) * 0.02, Queue: time.Duration(rng.IntN(2)) * 20 * ms}
		}
		onBareNet(t, o, time.Duration(rng.IntN(3))*50*ms, func(n *bareNet) {
			to := n.peer(line())
			p := n.pipe(n.peer(line()), to)
			var socket connstats.TCP
			if p.conn.As(&socket) && seed%2 == 0 {
				socket.UseBBR()
			}
			to.SetGroup(1)
			time.AfterFunc(300*ms, func() { n.SetCut(0, 1, fabric.Hold) })
			time.AfterFunc(5*time.Second, func() { n.SetCut(0, 1, fabric.Open) })

			go io.Copy(p.to, p.to)
			go func() {
				for piece := range slices.Chunk(sent, 300<<(seed%10)) {
					p.from.Write(piece) // if it fails, so does the read
				}
			}()
			got := make([]byte, len(sent))
			if _, err := io.ReadFull(p.from, got); err != nil || !bytes.Equal(got, sent) {
				n.t.Errorf("seed %d: wrong bytes, or %v", seed, err)
			}
		})
	}
}

// TestBothWaysAtOnce: credits wait behind the data of their direction, and still keep both directions of a line full.
func TestBothWaysAtOnce(t *testing.T) {
	onBareNet(t, strict(), 40*ms, func(n *bareNet) {
		line := fabric.Line{Up: 10 * mbit, Down: 20 * mbit}
		there := n.pipe(n.peer(line), n.peer(line))
		back := &pipe{from: there.to, to: there.from, write: there.write}
		n.within("the lower rate", slices.Min(rates(8*time.Second, there, back)), 10*mbit*payload, 0.25)
	})
}
