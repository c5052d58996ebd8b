package metrics

import (
	"context"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/folders"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/live"
)

// versionDigits is how much of a version's CID a label shows. That tells versions apart, and names no private content.
const versionDigits = 12

func shortCID(text string) string {
	return strings.ToValidUTF8(text[max(0, len(text)-versionDigits):], "")
}

// Folders adds the metrics of remembered folders. An unreadable list has none.
func (m *Metrics) Folders(reports func(context.Context) ([]folders.Report, error)) {
	m.registry.MustRegister(folderReports(reports))
}

type folderReports func(context.Context) ([]folders.Report, error)

// Describe sends nothing, since folders come and go.
func (folderReports) Describe(chan<- *prometheus.Desc) {}

func (read folderReports) Collect(out chan<- prometheus.Metric) {
	reports, _ := read(context.Background())
	for _, r := range reports {
		gauge := func(name, help string, value int64, labels prometheus.Labels) {
			desc := prometheus.NewDesc("p2pnode_folder_"+name, help, []string{"folder", "role"}, labels)
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), r.Path, r.Role)
		}

		gauge("info", "Always 1; the labels hold a remembered folder's state and the end of its version's CID.", 1,
			prometheus.Labels{"state": string(r.State), "version": shortCID(r.Version)})
		gauge("up_to_date", "1 while the folder's state is up-to-date.", oneIf(r.State == live.UpToDate), nil)
		gauge("problem", "1 while folders ls names a problem of the folder.", oneIf(r.Problem != ""), nil)
		gauge("polling", "1 while the folder is polled instead of watched.", oneIf(r.Polling != ""), nil)
		if r.Role == folders.RoleFollow {
			gauge("contact_timestamp_seconds", "When the publisher last named its newest version; 0 if never.", max(0, r.Contact.Unix()), nil)
			continue
		}

		// The remaining gauges are for published folders.
		var connected, behind int64
		for _, f := range r.Followers {
			connected += oneIf(f.Connected)
			behind += oneIf(f.Connected && !f.Current)
		}
		gauge("held_files", "Busy or unreadable paths that keep their previous version.", int64(r.HeldCount), nil)
		gauge("followers", "Connected followers of a published folder.", connected, nil)
		gauge("followers_behind", "Connected followers that have not reported the newest version.", behind, nil)
		gauge("copies", copiesHelp, int64(r.Copies), nil)
		gauge("copies_wanted", wantedHelp, int64(r.CopiesWanted), nil)
	}
}

func oneIf(holds bool) int64 {
	if holds {
		return 1
	}
	return 0
}
