package main

import (
	"context"
	"debug/buildinfo"
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/klauspost/cpuid/v2"

	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/sysinfo"
)

// sample is one quantity, measured repeatedly.
type sample struct {
	values report.Sample
	over   bool // given up: the value is what was waited
}

func (s *sample) add(v float64) { s.values = append(s.values, v) }

func (s sample) String() string {
	if s.over {
		return "> " + number(s.values.Median())
	}
	return s.values.Cell(number)
}

// number is report.Figure with at most two decimals.
func number(v float64) string {
	if v < 1 {
		return fmt.Sprintf("%.2f", v)
	}
	return report.Figure(v)
}

// goal is what p2pnode has set itself.
type goal struct {
	bound float64
	ratio bool // of p2pnode's median to Kubo's better one, else of p2pnode's median
	least bool // the bound is a lower one
}

func (g goal) String() string {
	if g.bound == 0 {
		return "–"
	}
	sign, unit := "≤", ""
	if g.least {
		sign = "≥"
	}
	if g.ratio {
		unit = "×"
	}
	return fmt.Sprintf("%s %.3g%s", sign, g.bound, unit)
}

// row is one line of the table.
type row struct {
	what, unit  string
	more        bool // more is better
	ours        sample
	usual, best sample // Kubo's; best may be empty
	rsync       sample
	goal        goal
	plain       float64 // what plain code takes or gives for the same on this machine, 0 if there is none
}

// of returns the sample of p2pnode, or that of Kubo's usual way.
func (r *row) of(ours bool) *sample {
	if ours {
		return &r.ours
	}
	return &r.usual
}

// better is Kubo's better way.
func (r row) better() sample {
	switch {
	case len(r.usual.values) == 0:
		return r.best
	case len(r.best.values) == 0:
		return r.usual
	case r.usual.over, (r.best.values.Median() < r.usual.values.Median()) != r.more:
		return r.best
	}
	return r.usual
}

func (r row) ratio() float64 {
	if k := r.better().values.Median(); k > 0 {
		return r.ours.values.Median() / k
	}
	return 0
}

func (r row) ratioText() string {
	if q := r.ratio(); q > 0 {
		return fmt.Sprintf("%.2f×", q)
	}
	return "–"
}

func (r row) verdict() string {
	v := r.ours.values.Median()
	if r.goal.ratio {
		v = r.ratio()
	}
	switch {
	case r.goal.bound == 0:
		return ""
	case len(r.ours.values) == 0, r.goal.ratio && v == 0:
		return "not measured"
	case (v >= r.goal.bound) == r.goal.least || v == r.goal.bound:
		return "pass"
	}
	return "**FAIL**"
}

// table is what is printed at the end.
type table struct {
	rows   []row
	sends  []row // beside croc, whose figures are in usual
	lives  []row // beside Syncthing, whose figures are in usual, and rsync
	notes  []string
	paired bool // an older p2pnode stands in for Kubo
}

func (t *table) add(rows ...row) { t.rows = append(t.rows, rows...) }

func (t *table) note(format string, args ...any) {
	t.notes = append(t.notes, fmt.Sprintf(format, args...))
}

func (t *table) markdown(heading string) string {
	rival, sender := "Kubo", "croc"
	if t.paired {
		rival, sender = "before", "before"
	}
	kubo := report.NewTable("Measurement", "Unit", "p2pnode", rival+", usual way", rival+", best way", "p2pnode ÷ "+rival, "Goal", "Baseline", "")
	for _, r := range t.rows {
		plain := "–"
		if r.plain > 0 {
			plain = number(r.plain)
		}
		if t.paired && r.goal.ratio {
			r.goal = goal{}
		}
		kubo.Add(r.what, r.unit, r.ours.String(), r.usual.String(), r.best.String(), r.ratioText(), r.goal.String(), plain, r.verdict())
	}
	croc := report.NewTable("Measurement", "Unit", "p2pnode", sender, "p2pnode ÷ "+sender, "Goal", "")
	for _, r := range t.sends {
		if t.paired && r.goal.ratio {
			r.goal = goal{}
		}
		croc.Add(r.what, r.unit, r.ours.String(), r.usual.String(), r.ratioText(), r.goal.String(), r.verdict())
	}
	live := report.NewTable("Live folder", "Unit", "p2pnode", "Syncthing", "rsync", "p2pnode ÷ Syncthing", "Goal", "")
	for _, r := range t.lives {
		live.Add(r.what, r.unit, r.ours.String(), r.usual.String(), r.rsync.String(), r.ratioText(), r.goal.String(), r.verdict())
	}
	legend := "\nMedian (minimum–maximum). The ratio, and a goal marked ×, are against croc, Syncthing or the better of Kubo's ways.\n"
	if len(t.notes) > 0 {
		legend += "\n- " + strings.Join(t.notes, "\n- ") + "\n"
	}
	return heading + kubo.String() + croc.String() + live.String() + legend
}

// heading says what was measured, where and how.
func heading(ctx context.Context, v *versus, flags *flag.FlagSet) string {
	command := "versus"
	flags.Visit(func(f *flag.Flag) {
		if !slices.Contains([]string{"p2pnode", "kubo", "croc", "before", "out"}, f.Name) { // where things lie says nothing
			command += strings.TrimSuffix(fmt.Sprintf(" -%s %s", f.Name, f.Value), " true")
		}
	})
	first := func(words ...string) string {
		out, err := exec.CommandContext(ctx, words[0], words[1:]...).Output()
		line, _, _ := strings.Cut(string(out), "\n")
		if err != nil {
			return "?"
		}
		return line
	}
	return fmt.Sprintf("# p2pnode beside Kubo and croc\n\n%s. %s; %s. %d repetitions: `%s`\n",
		sysinfo.Describe(hashFeatures()), first(v.ours.binary, "version"), first(v.kubo.binary, "version"), v.n, command)
}

// hashFeatures names what decides the speed of SHA-256 on this CPU.
func hashFeatures() string {
	switch {
	case cpuid.CPU.Has(cpuid.SHA) || cpuid.CPU.Has(cpuid.SHA2):
		return "with SHA instructions"
	case cpuid.CPU.Has(cpuid.AVX512F):
		return "with AVX-512 and without SHA instructions"
	}
	return "without SHA instructions or AVX-512"
}

// moduleVersion returns the version of a Go program without running it.
func moduleVersion(binary string) string {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return "of unknown version"
	}
	return info.Main.Version
}
