// Idontwant measures what gossipsub's IDONTWANT saves with large messages. Its settings follow Vac's experiment,
// https://vac.dev/rlog/gsub-idontwant-perf-eval.
package main

import (
	"context"
	"fmt"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/testground/lab"
)

func main() {
	lab.Main(lab.Scenario{Name: "idontwant", Doc: "gossipsub spreads large messages", Peers: 50, PeerMB: 12, Run: run, Params: []lab.Param{
		{Name: "version", Default: "v1.2", Doc: "gossipsub v1.1, or v1.2 with IDONTWANT"},
		{Name: "size", Default: "500000", Doc: "size of a message, bytes"},
	}})
}

// The first messages only widen the congestion windows.
const warmUps, messages = 2, 10

func run(ctx context.Context, net *lab.Network) error {
	peers := net.Peers()
	for i, p := range peers { // five classes of bandwidth, and five of latency
		rate := (50 + 25*(i%5)) * 1_000_000
		p.SetLink(lab.Link{Up: rate, Down: rate, StayWarm: true})
		for _, q := range peers[:i] {
			latency := 40*time.Millisecond + time.Duration(net.Rand().IntN(5))*90*time.Millisecond/4
			p.SetLatencyTo(q, latency)
			q.SetLatencyTo(p, latency)
		}
	}

	topics, inboxes := make([]*pubsub.Topic, len(peers)), make([]*pubsub.Subscription, len(peers))
	err := net.StartHosts(ctx, func(ctx context.Context, p *lab.Peer) (err error) {
		topics[p.Number()], err = join(ctx, p, net.Text("version"))
		if err != nil {
			return err
		}
		inboxes[p.Number()], err = topics[p.Number()].Subscribe()
		return err
	})
	if err != nil {
		return err
	}
	if err := net.Connect(ctx, 20); err != nil {
		return err
	}
	time.Sleep(10 * time.Second) // the mesh forms

	for m := range warmUps + messages {
		began, before := time.Now(), net.Traffic().Link.Out
		if err := topics[m%len(peers)].Publish(ctx, make([]byte, net.Int("size"))); err != nil {
			return err
		}
		err := lab.Each(ctx, peers, func(ctx context.Context, p *lab.Peer) error {
			_, err := inboxes[p.Number()].Next(ctx)
			return err
		})
		if err != nil {
			return err
		}

		took := time.Since(began)
		time.Sleep(4*time.Second - took)
		if m >= warmUps {
			net.Record("coverage_time_s", took.Seconds())
			net.Record("copies_per_peer", float64(net.Traffic().Link.Out-before)/float64(net.Int("size")*len(peers)))
		}
	}
	return nil
}

// join starts stock gossipsub on a peer, in one version of the protocol.
func join(ctx context.Context, p *lab.Peer, version string) (*pubsub.Topic, error) {
	id, known := map[string]protocol.ID{"v1.1": pubsub.GossipSubID_v11, "v1.2": pubsub.GossipSubID_v12}[version]
	if !known {
		return nil, fmt.Errorf("version %q: want v1.1 or v1.2", version)
	}
	params := pubsub.DefaultGossipSubParams()
	params.D, params.Dlo, params.Dhi, params.GossipFactor = 8, 6, 12, 0.05
	router, err := pubsub.NewGossipSub(ctx, p.Host(), pubsub.WithGossipSubParams(params), pubsub.WithFloodPublish(false),
		pubsub.WithGossipSubProtocols([]protocol.ID{id}, pubsub.GossipSubDefaultFeatures))
	if err != nil {
		return nil, err
	}
	return router.Join("blocks")
}
