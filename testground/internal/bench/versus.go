package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// versus runs a comparison: ours and every other client, with every seed, and shows all
// in one table.
func versus(ctx context.Context, c runner.CLI, args []string) error {
	m, err := parseMatch(c, args)
	if err != nil {
		return err
	}
	for _, client := range m.clients {
		for seed := m.from; seed <= m.to && ctx.Err() == nil; seed++ {
			run, _ := c.Supervised(ctx, m.job(client, seed), &runner.Progress{})
			m.take(client, run)
			fmt.Fprintf(c.Errs, "%-10s %s\n", client, runner.Line(run))
		}
	}
	if ctx.Err() != nil {
		return errors.Join(m.failed...) // an incomplete table would mislead
	}
	text := m.section()
	if m.out == "" {
		_, err = io.WriteString(c.Out, text)
	} else {
		err = report.ReplaceSection(m.out, m.title(), text)
	}
	return errors.Join(append(m.failed, err)...)
}

// match holds the settings and results of a comparison.
type match struct {
	comparison
	scene    scenario.Scenario
	set      map[string]string // parameters that were given
	seeds    string
	from, to uint64
	net      string
	out      string
	clients  []string // ours first

	runs   map[string][]measure.Run // by client
	failed []error
}

func parseMatch(c runner.CLI, args []string) (*match, error) {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		var names []string
		for _, c := range comparisons() {
			names = append(names, c.name)
		}
		return nil, runner.Usagef("versus: want one of %s", strings.Join(names, ", "))
	}

	m := &match{set: make(map[string]string), runs: make(map[string][]measure.Run)}
	var err error
	m.comparison, err = scenario.Lookup("contest", args[0], comparisons(), func(c comparison) string { return c.name })
	if err != nil {
		return nil, runner.Usagef("%w", err)
	}
	if m.scene, err = scenario.Find(m.scenario); err != nil {
		return nil, err
	}

	var force bool
	flags := flag.NewFlagSet("versus", flag.ContinueOnError)
	flags.IntVar(&m.peers, "peers", m.peers, "number of `peers`")
	flags.StringVar(&m.seeds, "seeds", "1..5", "`range` of seeds; each client runs once per seed")
	flags.StringVar(&m.out, "out", "", "write the section into this Markdown `file`")
	flags.BoolVar(&force, "force", false, "run even if memory may run out")
	runner.NetFlag(flags, &m.net)
	flags.Func("set", "parameter as `name=value`; may be repeated", func(text string) error {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "client" {
			return errors.New("want name=value; client cannot be set, since every client runs")
		}
		m.set[name] = value
		return nil
	})
	if err := c.ParseFlags(flags, args[1:]); err != nil {
		return nil, err
	}
	if m.from, m.to, err = runner.ParseRange("seeds", m.seeds); err != nil {
		return nil, err
	}

	m.clients = append([]string{scenario.Ours}, m.scene.Clients...)
	j := m.job(scenario.Ours, m.from)
	return m, errors.Join(j.Check(), c.Admit(j, runner.Outputs{Force: force}, 1))
}

// job returns the run of a client with a seed.
func (m *match) job(client string, seed uint64) runner.Job {
	return runner.Job{Scenario: m.scene, Peers: m.peers, Seed: seed, Values: withClient(client, m.values, m.set), Net: m.net}
}

// take records a run's result.
func (m *match) take(client string, run report.Run) {
	if err := runner.Failure(run); err != nil {
		m.failed = append(m.failed, fmt.Errorf("%s, seed %d: %w", client, run.Seed, err))
		return
	}
	m.runs[client] = append(m.runs[client], run.Run)
}

// title tells comparisons apart in a file.
func (m *match) title() string {
	text := fmt.Sprintf("## %s, %d peers", m.name, m.peers)
	for _, name := range slices.Sorted(maps.Keys(m.set)) {
		text += fmt.Sprintf(", %s %s", name, m.set[name])
	}
	return text
}

// command returns the command that repeats the match.
func (m *match) command() string {
	text := fmt.Sprintf("go run ./testground versus %s -peers %d -seeds %s", m.name, m.peers, m.seeds)
	for _, name := range slices.Sorted(maps.Keys(m.set)) {
		text += fmt.Sprintf(" -set %s=%s", name, m.set[name])
	}
	return onNet(text, m.net)
}

// section is the match in Markdown.
func (m *match) section() string {
	t := report.NewTable("median of seeds " + m.seeds + " (worst)")
	failures, all := []string{"failed runs"}, int(m.to-m.from)+1
	for _, client := range m.clients {
		t.Columns = append(t.Columns, client+":")
		failures = append(failures, fmt.Sprintf("%d of %d", all-len(m.runs[client]), all))
	}
	bounded := slices.ContainsFunc(m.rows, func(w metric) bool { return w.bound })
	if bounded {
		t.Columns = append(t.Columns, "bound:")
	}
	for _, client := range m.clients[1:] {
		t.Columns = append(t.Columns, scenario.Ours+" ÷ "+client+":")
	}
	if len(m.failed) > 0 {
		t.Rows = append(t.Rows, report.Row(failures...)+strings.Repeat(" |", len(t.Columns)-len(failures)))
	}
	for _, w := range m.rows {
		t.Add(m.cells(w, bounded)...)
	}
	return fmt.Sprintf("%s\n\n%s: `%s`\n%s\n%s\n%s",
		m.title(), sentence(m.doc), m.command(), t, m.settings(), report.Failures("Failed:", m.failed...))
}

// cells returns one row: the figure of each client, the bound, and the ratios.
func (m *match) cells(w metric, bounded bool) []string {
	cells, bound := []string{w.title}, ""
	for _, client := range m.clients {
		cells = append(cells, spread(figures(m.runs[client], w)))
		if v, ok := w.boundOf(m.runs[client]...); ok {
			bound = report.Figure(v)
		}
	}
	if bounded {
		cells = append(cells, bound)
	}
	ours := figures(m.runs[scenario.Ours], w)
	for _, client := range m.clients[1:] {
		ratio := "–"
		if theirs := figures(m.runs[client], w); len(ours) > 0 && len(theirs) > 0 && median(theirs) != 0 {
			ratio = fmt.Sprintf("%.2f×", median(ours)/median(theirs))
		}
		cells = append(cells, ratio)
	}
	return cells
}

// settings lists the parameters and versions that all runs share.
func (m *match) settings() string {
	j := m.job(scenario.Ours, m.from).Record()
	var params, software []string
	for _, name := range slices.Sorted(maps.Keys(j.Params)) {
		if name != "client" && j.Params[name] != "" {
			params = append(params, name+" "+j.Params[name])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(j.Versions)) {
		if i := strings.LastIndex(name, "/"); i >= 0 {
			software = append(software, name[i+1:]+" "+j.Versions[name])
		}
	}
	return fmt.Sprintf("Parameters: %s. With %s, %s.", strings.Join(params, ", "), j.Versions["go"], strings.Join(software, ", "))
}

// sentence capitalizes the first letter.
func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
