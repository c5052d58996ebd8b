package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/node"
)

// counters collects a node's statistics, which it reads at each scrape.
type counters struct{ node *node.Node }

// Describe sends no descriptors, which makes this an unchecked collector.
func (counters) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c counters) Collect(out chan<- prometheus.Metric) {
	s := whole(c.node.Stats())
	for _, m := range families() {
		desc := prometheus.NewDesc("p2pnode_"+m.name, m.help, labelNames(m.label), nil)
		for _, v := range m.values(s) {
			var labels []string
			if m.label != "" {
				labels = []string{v.label}
			}
			out <- prometheus.MustNewConstMetric(desc, m.kind, v.value, labels...)
		}
	}
}

func labelNames(label string) []string {
	if label == "" {
		return nil
	}
	return []string{label}
}

// whole replaces the nil parts of s, which the node does not run, with zero counters.
func whole(s node.Stats) node.Stats {
	fill(&s.Store, disk.Stats{})
	fill(&s.Exchange, exchange.Stats{})
	fill(&s.DHT, dht.Stats{})
	fill(&s.Gossip, gossip.Stats{})
	fill(&s.Docs, replica.Stats{})
	fill(&s.Standing, node.StandingStats{})
	fill(&s.Denylists, node.DenylistStats{})
	fill(&s.Delegated, node.DelegatedStats{})
	fill(&s.Relay, node.RelayStats{})
	fill(&s.Keeper, replica.KeeperStats{})
	return s
}

func fill[T any](part **T, none T) {
	if *part == nil {
		*part = &none
	}
}

// family is a metric, which may have a label with several values.
type family struct {
	name, help string
	kind       prometheus.ValueType
	label      string // or ""
	values     func(node.Stats) []sample
}

type sample struct {
	label string
	value float64
}

type number interface{ ~int | ~int64 | ~uint64 }

// one makes the values function of a metric without labels.
func one[N number](of func(node.Stats) N) func(node.Stats) []sample {
	return func(s node.Stats) []sample { return []sample{{value: float64(of(s))}} }
}

// each makes the values function of a metric with a label. of returns one number per label, in the same order.
func each[N number](labels []string, of func(node.Stats) []N) func(node.Stats) []sample {
	return func(s node.Stats) []sample {
		list := make([]sample, len(labels))
		for i, v := range of(s) {
			list[i] = sample{labels[i], float64(v)}
		}
		return list
	}
}
