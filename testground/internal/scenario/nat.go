package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// nat: most peers accept no inbound connections.
var nat = Scenario{
	Name: "nat-majority", Doc: "most peers are behind NAT and accept no inbound connections", Peers: 40,
	TimeMax: 2 * time.Hour, Daemons: LinedDaemons,
	Params: []Param{
		{"natted", "0.7", "fraction of peers behind NAT"},
		{"size", "50000", "size of an added file, bytes"},
	},
	Run: runNAT,
}

func runNAT(ctx context.Context, r *Run) error {
	natted, size := r.Share("natted"), r.Int("size")
	if err := r.Populate(); err != nil {
		return err
	}

	peers := r.Net.Peers()
	open := max(bootstrappers, len(peers)-int(natted*float64(len(peers))))
	line := r.Line()
	line.NoInbound = true
	for _, p := range peers[open:] {
		p.SetLine(line)
	}
	for _, p := range peers[1:] {
		p.SetBootstrap(peers[:bootstrappers])
	}
	if err := r.Start(ctx, peers); err != nil {
		return err
	}
	time.Sleep(time.Minute)

	fromOpen, err := r.add(ctx, peers[0], size)
	if err != nil {
		return err
	}
	fromNAT, err := r.add(ctx, peers[len(peers)-1], size)
	if err != nil {
		return err
	}
	time.Sleep(settleTime)

	// Every peer must reach one that accepts connections.
	err = sim.Each(ctx, peers[1:], func(ctx context.Context, p *sim.Peer) error { return r.fetch(ctx, p, fromOpen, "fetch_time_s") })
	if err != nil {
		return err
	}

	// A peer behind NAT may be out of reach for some, but at least one must get its file.
	came := make([]bool, len(peers))
	err = sim.Each(ctx, peers[:len(peers)-1], func(ctx context.Context, p *sim.Peer) (err error) {
		came[p.Number()], err = r.answered(ctx, p, fromNAT, 2*time.Minute)
		return err
	})
	if err != nil {
		return err
	}
	n := len(without(came, false))
	r.Measure.Add("reached_through_nat", r.Net.Age(), -1, float64(n))
	r.Logf("%d of %d have reached a peer behind NAT", n, len(peers)-1)
	if n == 0 {
		return fmt.Errorf("nat-majority: no peer has reached a NATed peer that is connected to others")
	}
	return nil
}
