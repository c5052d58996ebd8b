package machine

import (
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
)

// slow: most of those who have a file are slow.
var slow = Scenario{
	Name: "slow-peers", Doc: "all providers of a file but one are slow", Peers: 12,
	TimeMax: time.Hour,
	Params: []Param{
		{"slow", "256kbit", "uplink of the slow providers"},
		{"size", "8388608", "file size, bytes"},
		{"block", "262144", "block size, bytes"},
	},
	Play: playSlow,
}

// playSlow times a fetch from one fast provider and many slow ones. It fails if the slow ones hold it up: if it takes
// over three times as long as from the fast one alone, plus five seconds.
func playSlow(r *Run) error {
	up, size := r.rate("slow"), r.int("size")
	peers := r.populate()
	c, err := r.add(peers[0], size)
	if err != nil || r.err != nil {
		return err
	}
	reader := peers[len(peers)-1]
	for _, p := range peers[:len(peers)-1] {
		p.KeepFile(c)
		if p != peers[0] {
			setUplink(p, up)
		}
		r.Net.Connect(p, reader)
	}
	if err := r.wait(time.Second); err != nil {
		return err
	}
	alone := exchangetest.Airtime(size, peers[0].Up)
	if err := r.fetchAll([]*exchangetest.Node{reader}, c, 10*time.Minute+20*alone, func(*exchangetest.Node) string { return "fetch_time_s" }); err != nil {
		return err
	}
	took := r.Measure.Summarize("fetch_time_s").Max
	if peers[0].Up > 0 && took > 3*alone.Seconds()+5 {
		return fmt.Errorf("slow-peers: %.1f s, where the fast provider alone takes %v", took, alone)
	}
	return nil
}
