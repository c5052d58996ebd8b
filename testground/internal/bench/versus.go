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

// unknownError is a name that there is none of.
type unknownError struct{ kind, name, nearest string }

func (e *unknownError) Error() string {
	return fmt.Sprintf("no %s %q; did you mean %s?", e.kind, e.name, e.nearest)
}

// versus runs a contest: ours and every other client, with every seed, and shows all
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
		return errors.Join(m.failed...) // half a table is none
	}
	text := m.section()
	if m.out == "" {
		_, err = io.WriteString(c.Out, text)
	} else {
		err = report.ReplaceSection(m.out, m.title(), text)
	}
	return errors.Join(append(m.failed, err)...)
}

// match is a contest as it was ordered, and what came of it.
type match struct {
	contest
	scene    scenario.Scenario
	set      map[string]string // parameters that were given
	seeds    string
	from, to uint64
	out      string
	clients  []string // ours first

	runs   map[string][]measure.Run // by client
	failed []error
}

func parseMatch(c runner.CLI, args []string) (*match, error) {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		var names []string
		for _, c := range contests() {
			names = append(names, c.name)
		}
		return nil, runner.Usagef("versus: want one of %s", strings.Join(names, ", "))
	}
	m := &match{set: make(map[string]string), runs: make(map[string][]measure.Run)}
	var err error
	if m.contest, err = findContest(args[0]); err != nil {
		return nil, err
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
	flags.Func("set", "parameter as `name=value`; may be repeated", func(text string) error {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "client" {
			return errors.New("want name=value; client cannot be set, since every client runs")
		}
		m.set[name] = value
		return nil
	})
	rest, err := c.Parse(flags, args[1:])
	switch {
	case err != nil:
		return nil, err
	case len(rest) > 0:
		return nil, runner.Usagef("versus: unexpected %q", rest[0])
	}
	if m.from, m.to, err = runner.ParseRange("seeds", m.seeds); err != nil {
		return nil, err
	}
	m.clients = append([]string{scenario.Ours}, m.scene.Clients...)
	j := m.job(scenario.Ours, m.from)
	return m, errors.Join(j.Check(), c.Admit(j, runner.Outputs{Force: force}, 1))
}

// job is one run of it.
func (m *match) job(client string, seed uint64) runner.Job {
	values := maps.Clone(m.values)
	if values == nil {
		values = make(map[string]string)
	}
	maps.Copy(values, m.set)
	if client != scenario.Ours {
		values["client"] = client
	}
	return runner.Job{Scenario: m.scene, Peers: m.peers, Seed: seed, Values: values}
}

// take notes what came of a run.
func (m *match) take(client string, run report.Run) {
	if err := runner.Failure(run); err != nil {
		m.failed = append(m.failed, fmt.Errorf("%s, seed %d: %w", client, run.Seed, err))
		return
	}
	m.runs[client] = append(m.runs[client], run.Run)
}

// title tells contests apart in a file.
func (m *match) title() string {
	text := fmt.Sprintf("## %s, %d peers", m.name, m.peers)
	for _, name := range slices.Sorted(maps.Keys(m.set)) {
		text += fmt.Sprintf(", %s %s", name, m.set[name])
	}
	return text
}

// command runs the match once more.
func (m *match) command() string {
	text := fmt.Sprintf("go run ./testground versus %s -peers %d -seeds %s", m.name, m.peers, m.seeds)
	for _, name := range slices.Sorted(maps.Keys(m.set)) {
		text += fmt.Sprintf(" -set %s=%s", name, m.set[name])
	}
	return text
}

// section is the match in Markdown.
func (m *match) section() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n%s: `%s`\n\n", m.title(), sentence(m.doc), m.command())
	fmt.Fprintf(&b, "| median of seeds %s (worst) | %s |", m.seeds, strings.Join(m.clients, " | "))
	columns := 1 + len(m.clients)
	bounded := slices.ContainsFunc(m.rows, func(w row) bool { return w.bound })
	if bounded {
		b.WriteString(" bound |")
		columns++
	}
	for _, client := range m.clients[1:] {
		fmt.Fprintf(&b, " %s ÷ %s |", scenario.Ours, client)
		columns++
	}
	b.WriteString("\n|---|" + strings.Repeat("--:|", columns-1) + "\n")
	if len(m.failed) > 0 {
		m.failures(&b, bounded)
	}
	for _, w := range m.rows {
		m.line(&b, w, bounded)
	}
	b.WriteString("\n" + m.settings() + "\n")
	for _, err := range m.failed {
		first, _, _ := strings.Cut(err.Error(), "\n")
		fmt.Fprintf(&b, "\nFailed: %s\n", first)
	}
	return b.String()
}

// failures writes a row of how many runs are not in those below.
func (m *match) failures(b *strings.Builder, bounded bool) {
	all := int(m.to-m.from) + 1
	b.WriteString("| failed runs |")
	for _, client := range m.clients {
		fmt.Fprintf(b, " %d of %d |", all-len(m.runs[client]), all)
	}
	if bounded {
		b.WriteString(" |")
	}
	b.WriteString(strings.Repeat(" |", len(m.clients)-1) + "\n")
}

// line writes one row of the table.
func (m *match) line(b *strings.Builder, w row, bounded bool) {
	fmt.Fprintf(b, "| %s |", w.title)
	medians := make(map[string]float64)
	bound := ""
	for _, client := range m.clients {
		var values []float64
		for _, run := range m.runs[client] {
			if v, ok := w.value(run); ok {
				values = append(values, v)
			}
			if v, ok := w.boundOf(run); ok {
				bound = short3(v)
			}
		}
		if len(values) == 0 {
			b.WriteString(" – |")
			continue
		}
		slices.Sort(values)
		medians[client] = values[len(values)/2]
		fmt.Fprintf(b, " %s (%s) |", short3(medians[client]), short3(values[len(values)-1]))
	}
	if bounded {
		fmt.Fprintf(b, " %s |", bound)
	}
	for _, client := range m.clients[1:] {
		ours, here := medians[scenario.Ours]
		theirs, there := medians[client]
		if !here || !there || theirs == 0 {
			b.WriteString(" – |")
			continue
		}
		fmt.Fprintf(b, " %.2f× |", ours/theirs)
	}
	b.WriteString("\n")
}

// settings says what all of them had.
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

// short3 is a number as people read it.
func short3(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	case v >= 0.1:
		return fmt.Sprintf("%.2f", v)
	default:
		return fmt.Sprintf("%.2g", v)
	}
}

// sentence begins with a capital letter.
func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
