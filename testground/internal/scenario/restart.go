package scenario

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// restart: an operator restarts all peers, one after the other.
var restart = Scenario{
	Name: "rolling-restart", Doc: "all peers restart in turn, and must lose nothing", Peers: 30,
	TimeMax: 2 * time.Hour, Daemons: AnyDaemons,
	Params: []Param{
		{"down", "5s", "downtime of each peer"},
		{"size", "50000", "size of each peer's file, bytes"},
	},
	Run: runRestart,
}

func runRestart(ctx context.Context, r *Run) error {
	down, size := r.Duration("down"), r.Int("size")
	peers, err := r.startNetwork(ctx, fewConnections)
	if err != nil {
		return err
	}

	held := make([]content, len(peers))
	for i, p := range peers {
		if held[i], err = r.add(ctx, p, size); err != nil {
			return err
		}
	}
	time.Sleep(settleTime)

	for i, p := range peers {
		if err := p.Stop(); err != nil {
			return err
		}
		time.Sleep(down)
		if err := r.start(ctx, p); err != nil {
			return err
		}
		// Another peer must reach the restarted one, by its old entry or by a new lookup.
		other := peers[(i+len(peers)/2)%len(peers)]
		if err := r.fetch(ctx, other, held[i], "fetch_after_restart_s"); err != nil {
			return err
		}
	}

	r.Logf("all peers have restarted")
	// Each peer now fetches its neighbour's file, which it has not fetched before.
	return sim.Each(ctx, peers, func(ctx context.Context, p *sim.Peer) error {
		return r.fetch(ctx, p, held[(p.Number()+1)%len(peers)], "fetch_at_last_s")
	})
}
