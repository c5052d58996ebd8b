package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// partition: the network splits in two, and heals.
var partition = Scenario{
	Name: "partition", Doc: "the network splits in two and heals", Peers: 40,
	TimeMax: 2 * time.Hour, Daemons: LinedDaemons,
	Params: []Param{
		{"cut", "90s", "duration of the partition"},
		{"way", "hold", "hold: sent data waits; drop: connections end at once; oneway: only the first half's data waits"},
		{"size", "50000", "size of an added file, bytes"},
	},
	Run: runPartition,
}

func runPartition(ctx context.Context, r *Run) error {
	cut, size := r.Duration("cut"), r.Int("size")
	way, known := map[string]fabric.Cut{"hold": fabric.Hold, "drop": fabric.Drop, "oneway": fabric.OneWay}[r.Text("way")]
	if !known {
		return fmt.Errorf("parameter way: %q is not hold, drop or oneway", r.Text("way"))
	}
	peers, err := r.startNetwork(ctx, moreConnections)
	if err != nil {
		return err
	}

	here, there := peers[:len(peers)/2], peers[len(peers)/2:]
	for _, p := range there {
		p.NIC().SetGroup(1)
	}
	before, err := r.add(ctx, there[0], size)
	if err != nil {
		return err
	}
	time.Sleep(settleTime)

	r.Net.Fabric().SetCut(0, 1, way)
	r.Logf("cut")
	began := time.Now()
	during, err := r.add(ctx, here[0], size)
	if err != nil {
		return err
	}
	time.Sleep(settleTime)

	// A fetch within one side must work. One across the partition must end without hanging, and must not succeed while
	// the partition lasts.
	if err := r.fetch(ctx, here[1], during, "fetch_in_cut_s"); err != nil {
		return err
	}
	came, err := r.answered(ctx, here[2], before, 2*time.Minute)
	if err != nil {
		return fmt.Errorf("%s fetches across the partition: %w", here[2], err)
	}
	if came && time.Since(began) < cut {
		return fmt.Errorf("%s has completed a fetch across the partition", here[2])
	}

	time.Sleep(cut - min(cut, time.Since(began)))
	r.Net.Fabric().SetCut(0, 1, fabric.Open)
	r.Logf("healed")
	time.Sleep(time.Minute) // for dead connections to be noticed and replaced
	err = sim.Each(ctx, there, func(ctx context.Context, p *sim.Peer) error { return r.fetch(ctx, p, during, "fetch_after_s") })
	if err == nil {
		err = sim.Each(ctx, here, func(ctx context.Context, p *sim.Peer) error { return r.fetch(ctx, p, before, "fetch_after_s") })
	}
	return err
}
