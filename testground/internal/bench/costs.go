package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// load is a workload under which a network's cost is measured.
type load struct {
	label    string
	messages int // broadcasts per minute
	minutes  int // simulated duration of the measurement
}

var loads = []load{{"idle", 0, 12}, {"one broadcast per second", 60, 1}}

// cost is the resource use of a run.
type cost struct {
	peers    int
	wallS    float64 // real seconds per simulated second, once the network has settled
	cpuS     float64 // the same
	startS   float64 // real seconds until then
	peakMB   float64
	messages float64 // sent by a peer in a minute
	bytes    float64 // sent by a peer in a second
}

// costs shows the time and memory that networks of several sizes take, as a table and as curves.
func costs(ctx context.Context, c runner.CLI, args []string) error {
	var sizes, out string
	var force bool
	flags := flag.NewFlagSet("costs", flag.ContinueOnError)
	flags.StringVar(&sizes, "peers", "50,100,200,500,1000,2000", "`sizes` of the networks")
	flags.StringVar(&out, "out", "", "write the section into this Markdown `file`, and an SVG chart next to it")
	flags.BoolVar(&force, "force", false, "run even if memory may run out")
	if err := c.ParseFlags(flags, args); err != nil {
		return err
	}

	var counts []int
	for text := range strings.SplitSeq(sizes, ",") {
		peers, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || peers < 1 {
			return runner.Usagef("costs: -peers %q: want sizes such as 50,100", sizes)
		}
		counts = append(counts, peers)
	}

	table := make([][]cost, len(loads))
	for _, peers := range counts {
		for i, l := range loads {
			one, err := measureCost(ctx, c, peers, l, force)
			if err != nil {
				return fmt.Errorf("costs of %d peers, %s: %w", peers, l.label, err)
			}
			fmt.Fprintf(c.Errs, "%d peers, %s: %s\n", peers, l.label, one)
			table[i] = append(table[i], one)
		}
	}

	text := costSection(sizes, table)
	if out == "" {
		_, err := io.WriteString(c.Out, text)
		return err
	}
	picture := strings.TrimSuffix(out, filepath.Ext(out)) + ".svg"
	text += fmt.Sprintf("\n![The table as a chart](%s)\n", filepath.Base(picture))
	return errors.Join(
		report.ReplaceSection(out, costTitle, text),
		measure.WriteFile(picture, func(w io.Writer) error { return report.WriteCurves(w, costCurves(table)) }))
}

func measureCost(ctx context.Context, c runner.CLI, peers int, l load, force bool) (cost, error) {
	s, err := scenario.Find("idle")
	if err != nil {
		return cost{}, err
	}
	j := runner.Job{Scenario: s, Peers: peers, Seed: 1, Values: map[string]string{
		"minutes": strconv.Itoa(l.minutes), "messages": strconv.Itoa(l.messages),
	}}
	if err := errors.Join(j.Check(), c.Admit(j, runner.Outputs{Force: force}, 1)); err != nil {
		return cost{}, err
	}
	run, _ := c.Supervised(ctx, j, &runner.Progress{})
	if err := errors.Join(ctx.Err(), runner.Failure(run)); err != nil {
		return cost{}, err
	}
	return costOf(run, l), nil
}

// costOf condenses a run into its row of the table of costs. The load is measured in the run's last l.minutes; the real
// time before those counts as the start.
func costOf(run report.Run, l load) cost {
	span := time.Duration(l.minutes) * time.Minute
	settled := time.Duration(run.TimeS*float64(time.Second)) - span
	mean := func(name string, after time.Duration) float64 {
		sum, n := 0.0, 0
		for _, p := range run.Values.Points(name) {
			if p.At > after {
				sum += p.Value
				n++
			}
		}
		return sum / float64(max(n, 1))
	}
	o := cost{
		peers: run.Peers, peakMB: run.PeakMB,
		wallS: mean("process_wall_s_per_s", settled), cpuS: mean("process_cpu_s_per_s", settled),
		messages: mean("messages_per_peer_minute", 0), bytes: mean("sent_bytes_per_peer_s", 0),
	}
	o.startS = run.WallS - o.wallS*span.Seconds()
	return o
}

func (o cost) String() string {
	return fmt.Sprintf("%.3f s per simulated second, %.1f s to start, %.0f MB, %.0f messages and %.1f kB per peer and minute",
		o.wallS, o.startS, o.peakMB, o.messages, o.bytes*60/1000)
}

const costTitle = "## Cost by network size"

func costSection(sizes string, table [][]cost) string {
	var b strings.Builder
	v := runner.Versions()
	fmt.Fprintf(&b, "%s\n\n`go run ./testground costs -peers %s` on %s processors, %s, %s.\n", costTitle, sizes, v["processors"], v["system"], v["go"])
	b.WriteString("Rates are measured after the network has settled; startup is the time until then.\n")
	t := report.NewTable("load", "peers:", "s per simulated second:", "speed ÷ real time:", "CPU s per simulated second:",
		"startup, s:", "MB:", "MB per peer:", "messages per peer and minute:", "bytes per peer and second:")
	whole := func(v float64) string { return fmt.Sprintf("%.0f", v) }
	for i, l := range loads {
		for _, o := range table[i] {
			t.Add(l.label, strconv.Itoa(o.peers), fmt.Sprintf("%.3g", o.wallS), report.Figure(1/o.wallS), fmt.Sprintf("%.3g", o.cpuS),
				report.Figure(o.startS), whole(o.peakMB), report.Figure(o.peakMB/float64(o.peers)), whole(o.messages), whole(o.bytes))
		}
	}
	return b.String() + t.String()
}

func costCurves(table [][]cost) report.Curves {
	all := report.Curves{X: "peers", Panels: []report.Panel{
		{Title: "seconds per simulated second"}, {Title: "memory, MB"}, {Title: "messages per peer and minute"},
	}}
	for i, l := range loads {
		all.Labels = append(all.Labels, l.label)
		for k, figure := range []func(cost) float64{
			func(o cost) float64 { return o.wallS }, func(o cost) float64 { return o.peakMB }, func(o cost) float64 { return o.messages },
		} {
			var line []report.Point
			for _, o := range table[i] {
				if v := figure(o); v > 0 {
					line = append(line, report.Point{X: float64(o.peers), Y: v})
				}
			}
			all.Panels[k].Lines = append(all.Panels[k].Lines, line)
		}
	}
	return all
}
