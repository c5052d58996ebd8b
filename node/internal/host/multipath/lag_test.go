package multipath

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

func TestBlocksLeaveQUICOnlyIfItLags(t *testing.T) {
	for _, c := range []struct {
		name        string
		base, queue time.Duration
		growth, use float64 // of the window, in each round trip
		want        kind
	}{
		{"Reno on an idle line", 600 * ms, 0, 1.01, 1, overTCP},
		{"slow start", 600 * ms, 0, 2, 1, overQUIC},
		{"a full line", 600 * ms, 100 * ms, 1.01, 1, overQUIC},
		{"a slow reader", 600 * ms, 0, 1, 0.3, overQUIC},
		{"a full line with a shallow queue", 80 * ms, 2 * ms, 1.01, 1, overQUIC},
		{"a short line", 30 * ms, 0, 1, 1, overQUIC},
	} {
		main, now := measured(overQUIC, false, 500e3), time.Now()
		stats := connstats.Stats{RTT: c.base + c.queue, Window: 100 << 10}
		for range 40 {
			main.lag.observe(now, stats, c.base)
			now = now.Add(stats.RTT)
			stats.Sent += int64(c.use * float64(stats.Window))
			stats.Window = int64(c.growth * float64(stats.Window))
		}
		if p := makePlan(now, waiting, []*flow{main, {kind: overTCP, hasBBR: true}}); p.next().kind != c.want || !p.isPlain() {
			t.Errorf("%s: %+v", c.name, p)
		}
	}
}
