package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/bench/reach"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

const firstGoal = 5 // seconds

// newcomerSheet is the README's two commands, typed in empty home folders.
func newcomerSheet() sheet {
	s := sheet{
		name: "newcomers", title: "## Two newcomers", runs: 20, jobs: 1, rtt: 100 * time.Millisecond,
		internet: true, section: (*reachSuite).newcomers,
		tell: func(l reachCase, r reach.Result) string {
			return strings.Join(l.newcomerCells([]reach.Result{r}), "; ")
		},
	}
	for _, load := range []struct {
		name string
		kind reach.Load
		size int // bytes
	}{{"tiny file", reach.File, 6}, {"50 MB", reach.File, 50_000_000}, {"500 kB document", reach.DocOpen, 500_000}} {
		for _, homes := range [][2]reach.Home{{reach.Cone, reach.CGNAT}, {reach.CGNAT, reach.Cone}, {reach.Cone, reach.Symmetric}} {
			n := reach.Newcomers{Sharer: homes[0], Receiver: homes[1], Load: load.kind, Size: load.size}
			fails := n.Receiver == reach.Symmetric
			s.cases = append(s.cases, reachCase{
				name:  fmt.Sprintf("%s, %s → %s", load.name, n.Sharer, n.Receiver),
				trial: func(string) reach.Trial { return n }, fails: fails, once: fails, alone: true, mixed: true,
			})
		}
	}
	return s
}

// newcomerCells are the columns of a row: completed, seconds to the ticket, the first byte and the
// end, the public peers' bytes, and the verdict.
func (l reachCase) newcomerCells(runs []reach.Result) []string {
	if len(runs) == 0 {
		return []string{"–", "–", "–", "–", "–", "no result"}
	}
	var tickets, carried []float64
	var missed []string
	for _, r := range runs {
		tickets, carried = append(tickets, r.Ticket), append(carried, float64(r.Carried/1000))
		switch {
		case r.Failure == "":
		case !l.fails:
			missed = []string{cell(r.Failure)}
		case !reach.Explains(r.Failure):
			missed = []string{"the receiver gets no reason"}
		case r.Told == "":
			missed = []string{"the sharer gets no reason"}
		}
	}
	slices.Sort(tickets)
	slices.Sort(carried)
	o := l.outcome(runs)
	first, took := "–", o.after
	if len(o.first) > 0 {
		first, took = spread(o.first), o.took
		if !l.fails && slices.Max(o.first) > firstGoal {
			missed = append(missed, "first byte")
		}
	}
	done := fmt.Sprintf("%d of %d", len(o.first), len(runs))
	return []string{done, spread(tickets), first, spread(took), fmt.Sprintf("%.0f", median(carried)), verdictOf(missed)}
}

// newcomers is the table of newcomers in Markdown.
func (t *reachSuite) newcomers() string {
	var b, told strings.Builder
	fmt.Fprintf(&b, "%s\n\n%s round trip, %d Mbit/s up and %d down. `go run ./testground reach -table newcomers`\n",
		t.title, t.rtt, reachUp/1_000_000, reachDown/1_000_000)
	table := report.NewTable("load, sharer → receiver", "completed:", "ticket, s:", "first byte, s:", "end, s:", "public peers sent, kB:", "")
	for _, l := range t.cases {
		runs := t.results[l.name+reach.Ours]
		table.Add(append([]string{l.name}, l.newcomerCells(runs)...)...)
		if l.fails && len(runs) > 0 && runs[0].Failure != "" && told.Len() == 0 {
			fmt.Fprintf(&told, "\nBehind a symmetric NAT the receiver reads:\n\n> %s\n\nThe sharer reads:\n\n> %s\n",
				cell(runs[0].Failure), cell(cmp.Or(runs[0].Told, "(nothing)")))
		}
	}
	return b.String() + table.String() + told.String() + t.footer(newcomerMethod)
}

const newcomerMethod = `Times are medians, and the worst in brackets. The goal: every run completes, with its first byte within 5 s. A symmetric NAT
defeats hole punching, so there the goal is that both sides get the reason.

- Both users have an empty home folder, a new public address and no daemon. One types "share --internet" or "doc share --internet".
  The other types "get" or "doc open" with the first ticket, as soon as it is printed; the first byte and the end count from then.
  A document is written beforehand, after "init".
- The public network is six Kubos, DHT servers and limited relays, in namespaces with no route out. Two of them replace the
  built-in bootstrappers ("go build -overlay"). Lookups in the live network, which is untried, take longer.
- The first byte is an upper bound: the time until the file exists, the command ends, or 200 kB have arrived on the link.
- The public peers' bytes include their traffic with each other and with runs made at the same time.`
