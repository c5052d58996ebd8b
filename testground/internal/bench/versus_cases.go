package bench

import (
	"slices"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// comparison is a scenario that runs with p2pnode, and then with other software.
type comparison struct {
	name, doc string
	scenario  string
	peers     int
	values    map[string]string // defaults, which -set overrides
	rows      []metric
}

// metric is a figure of a run that a table shows.
type metric struct {
	title  string // with the unit last
	series string
	figure func(measure.Summary) float64
	// scale converts the figure to the title's unit.
	scale float64
	// bound tells that the series has a bound, shown as a column of its own figure.
	bound bool
}

// Figures of a run.
func most(s measure.Summary) float64   { return s.Max }
func middle(s measure.Summary) float64 { return s.P50 }
func late99(s measure.Summary) float64 { return s.P99 }
func mean(s measure.Summary) float64   { return s.Mean }

func comparisons() []comparison {
	return []comparison{
		{
			name: "flash-crowd", doc: "all peers fetch one seed's file at once",
			scenario: "flash-crowd", peers: 64, values: map[string]string{"uplink": "10mbit"},
			rows: []metric{
				{"completion, last peer, s", "completion_time_s", most, 1, true},
				{"completion, median, s", "completion_time_s", middle, 1, false},
				{"last peer ÷ bound", "times_the_bound", most, 1, false},
				{"sent by the seed, copies", "seed_copies", most, 1, false},
				{"duplicate blocks, %", "duplicate_share", most, 100, false},
				{"control, kB per peer", "control_bytes_per_peer", most, 1e-3, false},
				{"messages per peer", "messages_per_peer", most, 1, false},
			},
		},
		{
			name: "find", doc: "all peers provide and find",
			scenario: "bootstrap", peers: 100, values: map[string]string{"join": "warm"},
			rows: []metric{
				{"find, p50, ms", "find_time_s", middle, 1e3, false},
				{"find, p99, ms", "find_time_s", late99, 1e3, false},
				{"find, max, ms", "find_time_s", most, 1e3, false},
				{"messages per find", "find_messages", most, 1, false},
				{"kB per find", "find_bytes", most, 1e-3, false},
				{"provide, p50, s", "provide_time_s", middle, 1, false},
				{"provide, max, s", "provide_time_s", most, 1, false},
				{"messages per provide", "provide_messages", most, 1, false},
				{"kB per provide", "provide_bytes", most, 1e-3, false},
				{"connections per peer, mean", "connections", mean, 1, false},
			},
		},
		{
			name: "gossip", doc: "broadcasts from random peers",
			scenario: "gossip", peers: 100, values: map[string]string{"kinds": "true"},
			rows: []metric{
				{"delivery, p50, ms", "delivery_time_s", middle, 1e3, false},
				{"delivery, p99, ms", "delivery_time_s", late99, 1e3, true},
				{"delivery, max, ms", "delivery_time_s", most, 1e3, false},
				{"hops, mean", "hops", mean, 1, true},
				{"hops, max", "hops", most, 1, false},
				{"copies sent per delivery", "sent_copies_per_delivery", most, 1, false},
				{"of these, messages", "message_copies_per_delivery", most, 1, false},
				{"of these, IHAVE", "ihave_copies_per_delivery", most, 1, false},
				{"of these, IWANT", "iwant_copies_per_delivery", most, 1, false},
				{"of these, IDONTWANT", "idontwant_copies_per_delivery", most, 1, false},
				{"duplicates per delivery", "duplicates_per_delivery", most, 1, false},
				{"messages per delivery", "messages_per_delivery", most, 1, false},
			},
		},
	}
}

// value is the metric's figure of a run, if the run has it.
func (w metric) value(run measure.Run) (float64, bool) {
	i := slices.IndexFunc(run.Measures, func(s measure.Summary) bool { return s.Name == w.series && s.Count > 0 })
	if i < 0 {
		return 0, false
	}
	return w.figure(run.Measures[i]) * w.scale, true
}

// boundOf returns the best possible value of the metric, as the runs have recorded it.
func (w metric) boundOf(runs ...measure.Run) (float64, bool) {
	b, found := findBound(w.series, runs...)
	return b.Value * w.scale, found && w.bound
}
