package bench

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/bench/reach"
	"github.com/p2pnode/p2pnode/testground/internal/report"
)

const reachTitle = "## From one home to another"

// outcome summarizes the runs of one program.
type outcome struct {
	first, took, share, most, new []float64 // sorted, the worst last; only most and new include failed runs
	how                           string
	failed                        int
	failure                       string // the last
	after                         []float64
}

// outcome summarizes the runs of one case, for the cells of its row and for its verdict.
func (l reachCase) outcome(runs []reach.Result) (o outcome) {
	ways := make(map[string]int)
	for _, r := range runs {
		o.most, o.new = append(o.most, float64(r.Most)), append(o.new, float64(slices.Max(append([]int64{0}, r.Minutes...))))
		if r.Failure != "" {
			o.failed++
			o.failure, o.after = r.Failure, append(o.after, r.Took)
			continue
		}
		o.first, o.took = append(o.first, r.First), append(o.took, r.Took)
		o.share = append(o.share, 100*r.Rate/reachUp)
		ways[r.How]++
	}
	for _, list := range [][]float64{o.first, o.took, o.share, o.most, o.new, o.after} {
		slices.Sort(list)
	}
	slices.Reverse(o.share)
	for _, way := range slices.Sorted(maps.Keys(ways)) {
		o.how += ", " + way
		if len(ways) > 1 {
			o.how += fmt.Sprintf(" %d×", ways[way])
		}
	}
	o.how = strings.TrimPrefix(o.how, ", ")
	return o
}

// missed names the missed goals. They apply to the medians, and no run may fail.
func (l reachCase) missed(o outcome) (list []string) {
	over := func(list []float64, most float64) bool { return most > 0 && (len(list) == 0 || median(list) > most) }
	for _, c := range []struct {
		name string
		bad  bool
	}{
		{"failed", o.failed > 0 && !l.fails},
		{"unexpected success", o.failed == 0 && l.fails},
		{"first byte", over(o.first, l.first)},
		{"rate", l.share > 0 && (len(o.share) == 0 || median(o.share) < l.share)},
		{"way", l.how != "" && o.how != l.how},
		{"time", (!l.fails && over(o.took, l.took)) || (l.fails && over(o.after, l.took))},
		{"connections", over(o.most, float64(l.most))},
		{"new connections", over(o.new, l.new)},
	} {
		if c.bad {
			list = append(list, c.name)
		}
	}
	return list
}

// verdict returns the row's outcome in words.
func (l reachCase) verdict(runs []reach.Result) string {
	if len(runs) == 0 {
		return "no result"
	}
	return verdictOf(l.missed(l.outcome(runs)))
}

// tell summarizes a run in one line.
func (l reachCase) tell(r reach.Result) string {
	return fmt.Sprintf("%s; %s; emulation %.1f ms late", l.figures([]reach.Result{r}), l.verdict([]reach.Result{r}), 1000*r.Late)
}

// figures are those of a program's runs that the row is about.
func (l reachCase) figures(runs []reach.Result) string {
	o := l.outcome(runs)
	switch {
	case len(runs) == 0:
		return "–"
	case l.first > 0:
		return strings.Join(l.cells(runs), ", ")
	case o.failed == len(runs):
		return fmt.Sprintf("fails after %s s: %s", spread(o.after), cell(o.failure))
	case l.most > 0:
		return fmt.Sprintf("%.0f at a time, %.0f new in the busiest minute", slices.Max(o.most), slices.Max(o.new))
	}
	return fmt.Sprintf("%s s", spread(o.took)) + l.failures(o, len(runs))
}

// cells are the figures of an exchange: seconds until the first byte, the way, and percent of the line.
func (l reachCase) cells(runs []reach.Result) []string {
	o := l.outcome(runs)
	switch {
	case len(runs) == 0:
		return []string{"–", "–", "–"}
	case len(o.first) == 0:
		return []string{"fails: " + cell(o.failure), "–", "–"}
	}
	return []string{spread(o.first) + l.failures(o, len(runs)), o.how, fmt.Sprintf("%.0f", median(o.share))}
}

func (l reachCase) failures(o outcome, runs int) string {
	if o.failed == 0 {
		return ""
	}
	return fmt.Sprintf("; %d of %d fail: %s", o.failed, runs, cell(o.failure))
}

// cell fits a text into a table's cell. It replaces CIDs, which mean nothing there.
func cell(text string) string {
	words := strings.Fields(text)
	for i, w := range words {
		if strings.Contains(w, "bafy") || strings.Contains(w, "bafk") {
			words[i] = "CID" + map[bool]string{true: ":"}[strings.HasSuffix(w, ":")]
		}
	}
	return strings.ReplaceAll(strings.Join(words, " "), "|", "\\|")
}

// goal describes the row's goals.
func (l reachCase) goal() string {
	var list []string
	for _, g := range []struct {
		value float64
		text  string
	}{
		{l.first, fmt.Sprintf("≤ %g s", l.first)},
		{float64(len(l.how)), l.how},
		{l.share, fmt.Sprintf("≥ %g %%", l.share)},
		{l.took, fmt.Sprintf("≤ %g s", l.took)},
		{float64(l.most), fmt.Sprintf("≤ %d", l.most)},
		{l.new, fmt.Sprintf("≤ %g new", l.new)},
	} {
		if g.value > 0 {
			list = append(list, g.text)
		}
	}
	if l.fails {
		list = append(list, "and a clear reason")
	}
	if len(list) == 0 {
		return "all complete"
	}
	return strings.Join(list, ", ")
}

// section is the tables in Markdown.
func (t *reachSuite) section() string {
	var b strings.Builder
	command := "go run ./testground reach"
	if t.only != "" {
		command += fmt.Sprintf(" -only %q", t.only)
	}
	runs := 0
	for _, results := range t.results {
		runs = max(runs, len(results))
	}
	fmt.Fprintf(&b, "%s\n\n%d MB, %s round trip, %d Mbit/s up and %d down, runs per row: %d. `%s`\n", reachTitle,
		reachSize/1_000_000, t.bench.RTT, reachUp/1_000_000, reachDown/1_000_000, runs, command)
	pairs := report.NewTable("sender → receiver", "goal", "first byte, s:", "path", "% of the link:", "",
		"Kubo: first byte, s:", "path", "% of the link:")
	others := report.NewTable("case", "goal", "p2pnode", "", "Kubo")
	for _, l := range t.cases {
		ours, kubo := t.results[l.name+reach.Ours], t.results[l.name+reach.Kubo]
		if l.first > 0 {
			pairs.Add(slices.Concat([]string{l.name, l.goal()}, l.cells(ours), []string{l.verdict(ours)}, l.cells(kubo))...)
		} else {
			others.Add(l.name, l.goal(), l.figures(ours), l.verdict(ours), l.figures(kubo))
		}
	}
	return b.String() + pairs.String() + others.String() + t.footer(reachMethod)
}

// footer is the method, and the runs that could not be made.
func (t *reachSuite) footer(method string) string {
	return "\n" + method + "\n" + report.Failures("Not run:", t.failed...)
}

const reachMethod = `Times to the first byte are medians, with the worst in brackets. The path is the final one, and the rate counts
from the first byte. A relay forwards 25 Mbit/s per peer, half the link. Goals apply to the median, and no run may fail.

- Each run starts new daemons in network namespaces, on emulated links and behind emulated NAT. All bootstrap from a peer
  with a public address, which is also a relay, except in the row without one.
- ` + "`cone`" + ` maps one external port for all destinations, as most home routers do. ` + "`cgnat`" + ` adds a carrier's NAT, which chooses ports.
  ` + "`symmetric`" + ` maps a port per destination. ` + "`cone-no-udp`" + ` is a cone that blocks UDP. These admit only replies; ` + "`open`" + ` is a public address.
- The file is fetched with ` + "`cat`" + `, 3 s after it was added and provided, once the sender has a relay reservation.
- Kubo is configured with the relay (` + "`Swarm.RelayClient.StaticRelays`" + `) and punches holes. A fetch times out after a minute.
- Five homes (cone, cgnat, symmetric, open, cone) get 50 MB at once by a ticket, from a cone; each has 20 Mbit/s up.
  One copy takes 20 s. "Only the ticket" means no daemon, repo or configuration. The sharer that leaves serves three
  homes and loses power as soon as it reports that all parts are out; the other two start then.
- The limited relay is a Kubo, and p2pnode runs with ` + "`--network ipfs`" + ` there. Both homes are cones, except that the
  receiver's is symmetric where hole punching fails.
- The networks of 25 and 120 are run once, and all other peers in them have public addresses. The home adds a file. Its router's
  connections are counted from the start, and new ones from the third minute to the thirteenth, which includes a DHT refresh.
- Connections are the entries of the router's NAT table, which expire as in Linux: TCP when it is closed, UDP two minutes
  after the last packet.`
