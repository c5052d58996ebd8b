package metrics

import (
	"context"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

// versions collects the state of each following pin and each live share.
type versions struct{ node *node.Node }

// Describe sends nothing, since pins and shares come and go.
func (versions) Describe(chan<- *prometheus.Desc) {}

// Collect leaves out what cannot be read. Other metrics report such a repo.
func (v versions) Collect(out chan<- prometheus.Metric) {
	ctx := context.Background()
	send := func(name, help string, value int64, labels prometheus.Labels) {
		for label, text := range labels {
			labels[label] = strings.ToValidUTF8(text, "?")
		}
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc("p2pnode_"+name, help, nil, labels), gauge, float64(value))
	}

	for _, p := range adapter.Of(v.node).LegibleFollowingPins(ctx) {
		send("pin_behind", "1 while a following pin lacks a known version, or follows no more.", oneIf(!p.Behind.IsZero()),
			prometheus.Labels{"follows": p.Follows, "name": p.Name})
	}

	for _, s := range adapter.Of(v.node).LiveShares() {
		if c, err := v.node.Copies(ctx, s.Live); err == nil {
			labels := prometheus.Labels{"share": s.Name, "key": shortCID(s.Cid.String())}
			send("share_copies", copiesHelp, int64(c.Have), labels)
			send("share_copies_wanted", wantedHelp, int64(c.Wanted), labels)
		}
	}
}

// A daemon and a runner of folders both export these two.
const (
	copiesHelp = "Followers that have all of the newest version, and are not lost."
	wantedHelp = "The last --wait-copies; by default the known followers that take all files."
)
