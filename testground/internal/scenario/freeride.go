package scenario

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// freeRide: some peers download but hardly upload.
var freeRide = Scenario{
	Name: "free-riders", Doc: "a flash crowd in which some peers hardly upload", Peers: 17,
	TimeMax: 2 * time.Hour, Clients: sharers, Daemons: LinedDaemons,
	Params: []Param{
		{"riders", "0.25", "fraction of peers that are free riders"},
		{"gives", "64kbit", "uplink of a free rider"},
		{"size", "8388608", "file size, bytes"},
		{"chunk", "0", "block size, bytes; 0 is the client's default"},
		{"degree", "8", "minimum connections per peer"},
		{"way", "read", "fetch order: pin (any order) or read (sequential)"},
		rttParam,
	},
	Run: runFreeRide,
}

func runFreeRide(ctx context.Context, r *Run) error {
	riders, gives, size, degree := r.Share("riders"), r.Rate("gives"), r.Int("size"), r.Int("degree")
	if err := r.populateAt(r.Duration("rtt")); err != nil {
		return err
	}

	// The last peers are the free riders.
	peers := r.Net.Peers()
	line := r.Line()
	first := len(peers) - int(riders*float64(len(peers)))
	for _, p := range peers[first:] {
		p.SetLine(fabric.Line{Up: gives, Down: line.Down, Jitter: line.Jitter, Loss: line.Loss})
	}

	if err := r.connectedBy(ctx, peers, degree, r.start); err != nil {
		return err
	}
	c, err := r.addChunks(ctx, peers[0], size, r.Int("chunk"))
	if err != nil {
		return err
	}
	time.Sleep(settleTime)

	err = sim.Each(ctx, peers[1:], func(ctx context.Context, p *sim.Peer) error {
		series := "completion_time_s"
		if p.Number() >= first {
			series = "rider_completion_time_s"
		}
		return r.download(ctx, p, c, series)
	})
	if err != nil {
		return err
	}

	give, ride := r.Measure.Summarize("completion_time_s"), r.Measure.Summarize("rider_completion_time_s")
	if ride.Count > 0 && give.Count > 0 {
		r.Measure.Add("riders_times_givers", r.Net.Age(), -1, ride.P50/give.P50)
		r.Measure.AddBound(measure.Bound{Series: "riders_times_givers", Label: "the contributors' median", Value: 1})
	}
	return r.Check()
}
