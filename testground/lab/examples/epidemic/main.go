// Epidemic simulates a rumour that each peer passes on to a few random others, while peers crash and return.
package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/testground/lab"
)

func main() {
	lab.Main(lab.Scenario{Name: "epidemic", Doc: "a rumour spreads under churn", Peers: 200, Run: run, Params: []lab.Param{
		{Name: "fanout", Default: "4", Doc: "number of peers that each one tells"},
		{Name: "churn", Default: "10%", Doc: "time that a peer is down"},
	}})
}

// run has the first peer start a rumour, which each peer passes on once, while the others crash and restart for a
// minute. It records when each peer hears the rumour, and the share that it reaches.
func run(ctx context.Context, net *lab.Network) error {
	peers, fanout, churn := net.Peers(), net.Int("fanout"), net.Share("churn")
	const begin, period = 10 * time.Second, 5 * time.Second
	var reached atomic.Int64
	heard := make([]sync.Once, len(peers))
	err := net.StartHosts(ctx, func(ctx context.Context, p *lab.Peer) error {
		h := p.Host()
		tell := func(to *lab.Peer) { // the stream itself is the rumour
			h.Peerstore().AddAddrs(to.Info().ID, to.Info().Addrs, time.Hour)
			if s, err := h.NewStream(ctx, to.Info().ID, "/rumour/1"); err == nil {
				s.Close()
			}
		}
		spread := func() {
			reached.Add(1)
			p.Record("delivery_time_s", (net.Elapsed() - begin).Seconds())
			for range fanout {
				go tell(peers[p.Rand().IntN(len(peers))])
			}
		}
		h.SetStreamHandler("/rumour/1", func(s network.Stream) { s.Close(); heard[p.Number()].Do(spread) })
		if p.Number() == 0 {
			time.AfterFunc(begin, func() { heard[0].Do(spread) })
		}
		return nil
	})
	if err != nil {
		return err
	}
	defer func() { net.Record("reached_share", float64(reached.Load())/float64(len(peers))) }()
	return lab.Each(ctx, peers[1:], func(ctx context.Context, p *lab.Peer) (err error) {
		for err == nil && net.Elapsed() < time.Minute {
			time.Sleep(time.Duration(p.Rand().Int64N(int64(period))))
			if down := p.Rand().Float64() < churn; down && p.Running() {
				err = p.Crash()
			} else if !down && !p.Running() {
				err = p.Restart(ctx)
			}
		}
		return err
	})
}
