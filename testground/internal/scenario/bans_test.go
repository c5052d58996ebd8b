package scenario

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

// TestWorst: faults are forgiven as time goes by, and what was once bad stays known.
func TestWorst(t *testing.T) {
	at := time.Unix(1e9, 0)
	faults := func(every time.Duration, weights ...float64) (list []node.PeerFault) {
		for i, w := range weights {
			list = append(list, node.PeerFault{Time: at.Add(time.Duration(i) * every), Weight: w})
		}
		return list
	}
	for _, c := range []struct {
		faults []node.PeerFault
		want   float64
	}{
		{nil, 0},
		{faults(0, 20, 20, 20), 60},
		{faults(forgivenIn, 20, 20, 20), 35},
		{faults(10*forgivenIn, 80, 1), 80},
	} {
		if got := worst(c.faults); got != c.want {
			t.Errorf("%v: %v, want %v", c.faults, got, c.want)
		}
	}
}
