package scenario_test

import (
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

func playSybil(t *testing.T, settings string) (*scenario.Run, error) {
	values := map[string]string{"settle": "20s", "finds": "2"}
	for setting := range strings.FieldsSeq(settings) {
		name, value, _ := strings.Cut(setting, "=")
		values[name] = value
	}
	return play(t, "sybil", 6, values)
}

// TestSybilSettings looks for the effect of each setting. Where an attack must succeed, no bootstrap
// peer is honest, so that no defence changes the result.
func TestSybilSettings(t *testing.T) {
	type figure func(*scenario.Run) float64
	measured := func(series string) figure {
		return func(r *scenario.Run) float64 { return r.Measure.Summarize(series).Max }
	}
	peers := func(r *scenario.Run) float64 { return float64(len(r.Net.Peers())) }
	subnets := func(r *scenario.Run) float64 {
		seen := make(map[[2]string]bool)
		for _, p := range r.Net.Peers() {
			seen[[2]string(strings.Split(p.Addr(), "."))] = true
		}
		return float64(len(seen))
	}
	uses := func(r *scenario.Run) float64 {
		return measured("fetch_share")(r) + measured("name_share")(r) + measured("topic_share")(r) + measured("ticket_share")(r)
	}
	for _, c := range []struct {
		settings  string
		figure    figure
		low, high float64
	}{
		{"sybils=5", peers, 11, 11},
		{"sybils=4 hostile_bootstrap=3", measured("found_share"), 0, 0},
		{"sybils=4 hostile_bootstrap=3 blend=true", measured("found_share"), 1, 1},
		{"sybils=4 rotate=10s", measured("rotations"), 12, 100},
		{"sybils=12 arrive=first", measured("sybils_at_half"), 12, 12},
		{"sybils=12 arrive=mixed", measured("sybils_at_half"), 6, 6},
		{"sybils=12 arrive=last", measured("sybils_at_half"), 0, 0},
		{"sybils=150 rush=false client=kad-dht", measured("ceiling_share"), 0.1, 0.9},
		{"ratio=0 flush=10 flush_at=first", measured("flush_connections"), 30, 60},
		{"ratio=0 flush=10 flush_subnets=2", subnets, 8, 8},
		{"ratio=0 strict=true churn=0.5", peers, 9, 9},
		{"ratio=0 strict=true restart=0.5", measured("restarted"), 3, 3},
		{"ratio=0 strict=true restart=1 client=kad-dht", measured("restarted"), 5, 5},
		{"ratio=0 strict=true nat=0.5", measured("table_peers"), 3, 3},
		{"ratio=0 strict=true nat=0.5 client=kad-dht", measured("table_peers"), 3, 3},
		{"ratio=0 offices=1 client=kad-dht", measured("table_peers"), 5, 5},
		{"ratio=0 offices=1 client=kad-dht-diverse", measured("table_peers"), 2, 3},
		{"ratio=0 strict=true outage=true", func(r *scenario.Run) float64 { return float64(r.Measure.Summarize("table_peers").Count) }, 3, 3},
		{"ratio=0 uses=1", uses, 4, 4},
		{"sybils=4 hostile_bootstrap=3 uses=1", uses, 0, 0},
	} {
		r, err := playSybil(t, c.settings)
		if got := c.figure(r); err != nil || !(got >= c.low && got <= c.high) {
			t.Errorf("%s: got %v, %v; want %v to %v", c.settings, got, err, c.low, c.high)
		}
	}
}

func TestSybilMistakes(t *testing.T) {
	for _, settings := range []string{
		"sybils=-1", "sybils=5 ratio=1", "ratio=5000", "arrive=soon", "blend=maybe", "rotate=1ms", "churn=2", "restart=x", "nat=-1",
		"flush=5001", "flush_subnets=-1", "flush_at=last", "flush=1 hostile_bootstrap=3",
		"hostile_bootstrap=4", "hostile_bootstrap=1 ratio=0", "uses=1 client=kad-dht", "uses=1 nat=1",
	} {
		name, _, _ := strings.Cut(settings, "=")
		if _, err := playSybil(t, settings); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v", settings, err)
		}
	}
}
