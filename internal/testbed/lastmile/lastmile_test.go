package lastmile_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/lastmile"
)

// rate is one byte per microsecond.
const rate = 8_000_000

var began = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// burst offers a gate 100 packets of 1000 bytes at once. It returns how many pass, and how long the last one waits.
func burst(g *lastmile.Gate, at time.Duration) (passed int, wait time.Duration) {
	now := began.Add(at)
	for range 100 {
		if left, ok := g.Pass(now, 1000); ok {
			passed, wait = passed+1, left.Sub(now)
		}
	}
	return passed, wait
}

func TestPolicer(t *testing.T) {
	var g lastmile.Gates
	g.Set(lastmile.Line{Up: rate, Bucket: 5000})
	for _, c := range []struct {
		at   time.Duration
		want int
	}{{0, 5}, {2 * time.Millisecond, 2}, {time.Hour, 5}} {
		if passed, wait := burst(&g.Up, c.at); passed != c.want || wait != 0 {
			t.Errorf("after %v, %d packets pass in %v, want %d at once", c.at, passed, wait, c.want)
		}
	}
	if passed, _ := burst(&g.Down, 0); passed != 100 {
		t.Errorf("%d of 100 packets pass the direction without a rate", passed)
	}
}

func TestQueue(t *testing.T) {
	var g lastmile.Gates
	g.Set(lastmile.Line{Down: rate, Queue: 50 * time.Millisecond})
	if passed, wait := burst(&g.Down, 0); passed != 51 || wait != 51*time.Millisecond || g.Down.Backlog(began) != wait {
		t.Errorf("%d packets pass in %v, want the one being sent and 50 ms of others", passed, wait)
	}
}

func TestBetween(t *testing.T) {
	var all lastmile.Bottlenecks
	home := lastmile.Line{Shared: lastmile.Bottleneck{Name: "home", Up: rate, Down: 2 * rate}}
	sibling, neighbour := home, home
	sibling.Up, neighbour.Shared.Name = rate, "next door"

	if exit, entry := all.Between(home, sibling); exit != nil || entry != nil {
		t.Error("packets within a home cross its bottleneck")
	}
	exit, entry := all.Between(home, neighbour)
	if exit.Rate() != rate || entry.Rate() != 2*rate {
		t.Errorf("between two homes the rates are %d and %d", exit.Rate(), entry.Rate())
	}
	if same, none := all.Between(sibling, lastmile.Line{}); same != exit || none != nil {
		t.Error("two peers of a home do not share its exit")
	}
	if other, _ := all.Between(neighbour, home); other == exit {
		t.Error("two homes share an exit")
	}
}

func TestBursts(t *testing.T) {
	var noise lastmile.Noise
	rng := rand.New(rand.NewPCG(1, 1))
	lost, run := 0, 0
	for range 100_000 {
		if noise.Loses(rng, lastmile.Line{}, lastmile.Line{Loss: 0.02, Burst: 4}) {
			lost, run = lost+1, run+1
		} else if run%4 != 0 {
			t.Fatalf("%d packets in a row are lost, want bursts of 4", run)
		}
	}
	if lost < 1700 || lost > 2300 {
		t.Errorf("%d packets are lost, want about 2000", lost)
	}
}

func TestCheck(t *testing.T) {
	for want, l := range map[string]lastmile.Line{
		"bucket: 100 bytes":           {Bucket: 100},
		"more than the limit":         {Bucket: 1<<30 + 1},
		"no queue":                    {Bucket: 5000, Queue: time.Second},
		"queue: -1s":                  {Queue: -time.Second},
		"burst":                       {Burst: -1},
		`bottleneck "home": downlink`: {Shared: lastmile.Bottleneck{Name: "home", Down: -1}},
	} {
		if err := l.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", l, err, want)
		}
	}
}

func TestBurstsKeepAHighShareOfLoss(t *testing.T) {
	var noise lastmile.Noise
	rng, lost := rand.New(rand.NewPCG(1, 0)), 0
	for range 100_000 {
		if noise.Loses(rng, lastmile.Line{Loss: 0.3, Burst: 10}, lastmile.Line{}) {
			lost++
		}
	}
	if lost < 28_500 || lost > 31_500 {
		t.Errorf("%d of 100,000 packets are lost, want 30 %%", lost)
	}
}
