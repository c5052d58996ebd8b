package machine

import (
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
)

// freeRide: some peers download but hardly upload, or misbehave.
var freeRide = Scenario{
	Name: "free-riders", Doc: "a flash crowd in which some peers hardly upload", Peers: 64,
	TimeMax: 4 * time.Hour,
	Params: append([]Param{
		{"riders", "0.25", "fraction of peers that are free riders"},
		{"gives", "64kbit", "uplink of a free rider"},
		{"manner", "honest", "a free rider's behaviour: honest, greedy (never answers), boaster (claims all, sends nothing) or corrupt (sends wrong bytes)"},
	}, contentParams...),
	Play: playFreeRide,
}

// playFreeRide runs a flash crowd whose last peers are free riders. Their completion times go to a series of their own,
// for comparison with those of the others.
func playFreeRide(r *Run) error {
	size, gives := r.int("size"), r.rate("gives")
	manner := choice(r, "manner", map[string]exchangetest.Manner{
		"honest": exchangetest.Honest, "greedy": exchangetest.Mute, "boaster": exchangetest.Boaster, "corrupt": exchangetest.Corrupt,
	})
	peers, first := r.populate(), r.Peers-int(r.share("riders")*float64(r.Peers))
	for _, p := range peers[first:] {
		p.Manner = manner
		setUplink(p, gives)
	}
	if err := r.connect(r.int("degree")); err != nil || r.err != nil {
		return err
	}
	c, err := r.add(peers[0], size)
	if err != nil {
		return err
	}
	within := 20*time.Minute + 20*crowdBound(size, r.rate("uplink"), r.rate("downlink"))
	return r.fetchAll(peers[1:], c, within, func(p *exchangetest.Node) string {
		if p.Number >= first {
			return "rider_completion_time_s"
		}
		return "completion_time_s"
	})
}
