package multipath

import (
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connstats"
)

// measured returns a flow that has just delivered rate bytes/s.
func measured(k kind, hasBBR bool, rate float64) *flow {
	return &flow{kind: k, hasBBR: hasBBR, rate: rate, rateAt: time.Now(), stats: connstats.Stats{RTT: 100 * ms, Window: int64(rate / 10), Sent: 1 << 20}}
}

func TestPlan(t *testing.T) {
	main, lane, slow := measured(overQUIC, false, 500e3), measured(overQUIC, false, 500e3), measured(overQUIC, false, 10e3)
	bbr, throttled := measured(overTCP, true, 10e6), measured(overTCP, true, 50e3)
	onlyBBR := measured(overTCP, true, 10e6)
	onlyBBR.onlyBBR = true
	fresh := &flow{kind: overQUIC, stats: connstats.Stats{RTT: 100 * ms, Window: 40 << 10}}
	for _, c := range []struct {
		name       string
		stage      stage
		flows, use []*flow
		conns      int
	}{
		{"no loss", waiting, []*flow{main, bbr, lane}, []*flow{main}, 1},
		{"BBR", trying, []*flow{main, lane, bbr}, []*flow{bbr}, 1},
		{"BBR has failed", resting, []*flow{main, bbr}, []*flow{bbr}, 1},
		{"BBR has failed, and is the default", resting, []*flow{main, onlyBBR}, []*flow{main}, 1},
		{"lanes have failed", resting, []*flow{main, lane}, []*flow{main}, 1},
		{"no BBR", trying, []*flow{main, lane}, []*flow{main, lane}, connsMax},
		{"TCP is throttled", trying, []*flow{main, throttled, lane}, []*flow{main, lane}, connsMax},
		{"too slow for two blocks at a time", trying, []*flow{slow, fresh}, []*flow{slow}, 1},
	} {
		p := makePlan(time.Now(), c.stage, c.flows)
		if !slices.Equal(p.use, c.use) || p.conns != c.conns || p.depth < len(c.use) {
			t.Errorf("%s: %+v, want %v of %d", c.name, p, c.use, c.conns)
		}
	}
	if p := makePlan(time.Now().Add(rateTime), trying, []*flow{main, throttled}); p.next() != throttled {
		t.Error("TCP gets no second chance")
	}
}

func TestAFullSlowLineCarriesOneBlockAtATime(t *testing.T) {
	for _, c := range []struct {
		name  string
		stats connstats.Stats
		depth int
	}{
		{"slow and full", connstats.Stats{MinRTT: 100 * ms, RTT: 900 * ms, Window: 130 << 10}, 1},
		{"slow and long", connstats.Stats{MinRTT: 800 * ms, RTT: 900 * ms, Window: 130 << 10}, 3},
		{"fast and full", connstats.Stats{MinRTT: 10 * ms, RTT: 90 * ms, Window: 130 << 10}, 3},
		{"unknown queue", connstats.Stats{RTT: 900 * ms, Window: 130 << 10}, 3},
	} {
		c.stats.Sent = 1 << 20
		if got := makePlan(time.Now(), waiting, []*flow{{kind: overTCP, stats: c.stats}}).depth; got != c.depth {
			t.Errorf("%s: %d writes at a time, want %d", c.name, got, c.depth)
		}
	}
}

func TestOnlyALongWriteIsOvertaken(t *testing.T) {
	main, bbr, now := measured(overQUIC, false, 100e3), measured(overTCP, true, 10e6), time.Now()
	p := makePlan(now, trying, []*flow{main, bbr})
	if !p.overtakes(now, main, 1e6) || p.overtakes(now, main, 100e3) || p.overtakes(now, bbr, 1e9) {
		t.Error("want only the write that would take ten seconds on the old connection to move")
	}
}

// A lost handshake delays the lane until the last blocks of a short transfer are all being written.
func TestLateLaneTakesOverOneWrite(t *testing.T) {
	main, now := measured(overQUIC, false, 200e3), time.Now()
	late := &flow{kind: overTCP, hasBBR: true, stats: connstats.Stats{RTT: 100 * ms, Window: 35 << 10}}
	p := makePlan(now, trying, []*flow{main, late})
	if !p.overtakes(now, main, 1e6) {
		t.Error("a write of five seconds stays beside an unused lane")
	}
	if p.overtakes(now, main, 350e3) {
		t.Error("a write moves that would end within the lane's slow start")
	}

	late.writes++
	if p.overtakes(now, main, 1e6) {
		t.Error("a second write moves before the lane has shown its rate")
	}
}
