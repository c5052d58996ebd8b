package scenario_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

// Forty corrupt providers that return under new IDs leave a reader a good part of its 10 Mbit/s, also
// if the honest ones are their neighbours and come late. Without trials it gets a few blocks in all.
func TestComebackExchange(t *testing.T) {
	for _, neighbours := range testbed.Size([]string{"true"}, []string{"false", "true"}) {
		values := map[string]string{"ratio": "10", "downlink": "10mbit", "neighbours": neighbours}
		r, err := play(t, "comeback-exchange", 4, values)
		if err != nil {
			t.Fatalf("neighbours=%s: %v", neighbours, err)
		}
		if got := r.Measure.Summarize("read_mbit_per_s").P50; got < 3 {
			t.Errorf("neighbours=%s: %.1f Mbit/s, want 3 at least", neighbours, got)
		}
	}
}
