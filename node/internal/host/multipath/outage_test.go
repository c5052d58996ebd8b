package multipath

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

func TestAnOutageIsNoRandomLoss(t *testing.T) {
	var o outage
	began := time.Unix(1e9, 0)
	for _, loss := range []struct {
		name             string
		second, timeouts int
		want             bool
	}{
		{"a lost packet", 0, 0, false},
		{"a single timeout", 10, 1, true},
		{"a lost packet after it", 11, 0, false},
		{"the outage's first timeout", 20, 1, true},
		{"its second", 26, 2, true},
		{"the start of the repair", 40, 0, true},
		{"the rest of it", 41, 0, true},
		{"a lost packet after that", 45, 0, false},
	} {
		now := began.Add(time.Duration(loss.second) * time.Second)
		if got := o.explains(now, connstats.Stats{RTT: time.Second, Timeouts: loss.timeouts}); got != loss.want {
			t.Errorf("an outage explains %s: %t", loss.name, got)
		}
	}
}
