package scenario

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// policer: two peers behind one policer each download a file from a server of their own. The neighbour's server keeps
// to one connection with cubic. Ours may take the policer's drops for random loss, and push the neighbour aside.
var policer = Scenario{
	Name: "policer", Doc: "a download must leave a neighbour's its share of a policed link", Peers: policerPeers,
	TimeMax: 2 * time.Hour, Daemons: LinedDaemons,
	Params: []Param{
		{"size", "33554432", "size of each file, bytes"},
		{"rate", "20mbit", "the policer's rate"},
		{"bucket", "200000", "the policer's bucket, bytes"},
		{rttParam.Name, "80ms", rttParam.Doc},
		strictParam,
	},
	Run: runPolicer,
}

const (
	policerPeers = 4 // further ones stay off
	// neighbourShareMin is three quarters of a fair half.
	neighbourShareMin = 0.375
)

func runPolicer(ctx context.Context, r *Run) error {
	size, rate, home := r.Int("size"), r.Rate("rate"), r.Line()
	home.Shared = fabric.Bottleneck{Name: "home", Up: rate, Down: rate, Bucket: r.Int("bucket")}
	if err := home.Check(); err != nil {
		return fmt.Errorf("policer: %w", err)
	}
	if r.Peers < policerPeers || size < 1 {
		return fmt.Errorf("policer: want %d peers, and a size of at least 1", policerPeers)
	}
	if err := r.populateAt(r.Duration("rtt")); err != nil {
		return err
	}

	// The second reader is the neighbour.
	peers := r.Net.Peers()[:policerPeers]
	readers, servers := peers[:2], peers[2:]
	servers[1].SetNoMultipath(true)
	if err := r.Start(ctx, peers); err != nil {
		return err
	}
	var files []content
	for i, p := range readers {
		p.SetLine(home)
		c, err := r.add(ctx, servers[i], size)
		if err != nil {
			return err
		}
		files = append(files, c)
		if err := r.Net.Connect(ctx, []sim.Pair{{A: p, B: servers[i]}}); err != nil {
			return err
		}
	}

	// The downloads compete until the first one ends.
	g := goals{r: r}
	judge := sync.OnceFunc(func() {
		own, neighbour := readers[0].NIC().Traffic().BytesIn, readers[1].NIC().Traffic().BytesIn
		g.atLeast("neighbour_share", float64(neighbour)/float64(own+neighbour), neighbourShareMin)
	})
	err := sim.Each(ctx, readers, func(ctx context.Context, p *sim.Peer) error {
		if err := r.fetch(ctx, p, files[p.Number()], "fetch_time_s"); err != nil {
			return err
		}
		judge()
		return nil
	})
	if err != nil {
		return err
	}
	return g.err()
}
