package report

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// WriteBytes writes the runs' bytes by protocol, if they have any.
func WriteBytes(w io.Writer, runs ...Run) error {
	t := bytesTable(runs)
	if len(t.Rows) == 0 {
		return nil
	}
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(out)
	for _, row := range slices.Insert(t.Rows, 0, t.Head) {
		fmt.Fprint(out, row[0])
		for _, cell := range row[1:] {
			fmt.Fprintf(out, "\t%14s", cell)
		}
		fmt.Fprintln(out)
	}
	for _, note := range t.Notes {
		fmt.Fprintln(out, note)
	}
	return out.Flush()
}

// bytesTable has a row for each protocol, and one for the links.
func bytesTable(runs []Run) table {
	runs = withTraffic(runs)
	if len(runs) == 0 {
		return table{}
	}
	protocols := make(map[string]measure.Bytes)
	for _, r := range runs {
		maps.Copy(protocols, r.Traffic.Protocols)
	}

	t := table{Head: bytesHead("bytes", runs), Notes: notes(runs, measure.Totals.BytesNote)}
	for _, name := range slices.Sorted(maps.Keys(protocols)) {
		t.Rows = append(t.Rows, bytesRow(name, runs, func(t *measure.Totals) measure.Bytes { return t.Protocols[name] }))
	}
	t.Rows = append(t.Rows, bytesRow("on the links", runs, func(t *measure.Totals) measure.Bytes { return t.Link }))
	return t
}

// peerBytesTable has a row for each peer's link.
func peerBytesTable(runs []Run) table {
	runs = withTraffic(runs)
	peers := 0
	for _, r := range runs {
		peers = max(peers, len(r.Traffic.Peers))
	}

	t := table{Head: bytesHead("peer", runs)}
	for i := range peers {
		t.Rows = append(t.Rows, bytesRow(fmt.Sprint(i), runs, func(t *measure.Totals) measure.Bytes {
			if i >= len(t.Peers) {
				return measure.Bytes{}
			}
			return t.Peers[i].Link
		}))
	}
	return t
}

func withTraffic(runs []Run) []Run {
	return slices.DeleteFunc(slices.Clone(runs), func(r Run) bool { return r.Traffic == nil })
}

func bytesHead(first string, runs []Run) []string {
	head := []string{first}
	for _, r := range runs {
		head = append(head, strings.TrimSpace(r.Label+" sent"), strings.TrimSpace(r.Label+" received"))
	}
	return head
}

func bytesRow(name string, runs []Run, of func(*measure.Totals) measure.Bytes) []string {
	row := []string{name}
	for _, r := range runs {
		b := of(r.Traffic)
		row = append(row, fmt.Sprint(b.Out), fmt.Sprint(b.In))
	}
	return row
}

// notes returns the different notes of the runs.
func notes(runs []Run, of func(measure.Totals) string) (all []string) {
	for _, r := range withTraffic(runs) {
		if note := of(*r.Traffic); note != "" && !slices.Contains(all, note) {
			all = append(all, note)
		}
	}
	return all
}
