package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/sysinfo"
)

// samples are those of one measure, by who they are of.
type samples map[string]report.Sample

func (s samples) add(who string, v float64) { s[who] = append(s[who], v) }

func (s samples) show(who string) string { return s[who].Cell(report.Figure) }

// best is the best way of a rival, or "" if nothing was measured.
func (m *measure) best(of samples, rival string) string {
	best := ""
	for _, w := range m.ways {
		s := of[w.who]
		if rival == "" || !strings.HasPrefix(w.who, rival) || s == nil {
			continue
		}
		if best == "" {
			best = w.who
			continue
		}
		if s.Median() != of[best].Median() && (s.Median() > of[best].Median()) == m.more {
			best = w.who
		}
	}
	return best
}

// ratio is that of a goal, or 0 if nothing was measured.
func (m *measure) ratio(of samples, g goal) float64 {
	mine, rival := of[g.ours], m.best(of, g.rival)
	if m.err != nil || mine == nil || rival == "" {
		return 0
	}
	return mine.Median() / of[rival].Median()
}

func (m *measure) reached(g goal) string {
	r := m.ratio(m.samples, g)
	if mine := m.samples[g.ours]; g.rival == "" && mine != nil {
		r = mine.Median()
	}
	switch {
	case m.err != nil:
		return "**failed**"
	case r == 0:
		return "not measured"
	case r == g.bound || (r > g.bound) == m.more:
		return "yes"
	}
	return "**no**"
}

// line is a row of the table, of one goal.
func (m *measure) line(g goal) string {
	what, sign, rival := m.what, "≤", m.best(m.samples, g.rival)
	if g.label != "" {
		what += ": " + g.label
	}
	if m.more {
		sign = "≥"
	}
	ratio := func(of samples) string {
		if r := m.ratio(of, g); r > 0 {
			return report.Figure(r) + "×"
		}
		return "–"
	}
	var others []string // all that this row is not about
	for _, w := range m.ways {
		if w.who != rival && !strings.HasPrefix(w.who, ours) {
			others = append(others, w.who+" "+m.samples.show(w.who))
		}
	}
	bound := fmt.Sprintf("%g× %s", g.bound, g.rival)
	if g.rival == "" {
		bound = fmt.Sprintf("%g %s", g.bound, m.unit)
	}
	return report.Row(what, ratio(m.samples), sign+" "+bound, m.reached(g), m.unit, m.samples.show(g.ours),
		strings.TrimSpace(rival+" "+m.samples.show(rival)), strings.Join(others, "; "), ratio(m.first))
}

// markdown is the whole report.
func markdown(heading string, list []*measure) string {
	t := report.NewTable("Measurement", "p2pnode ÷ rival:", "Goal", "Reached", "Unit", "p2pnode:", "Rival:", "Others", "First run, p2pnode ÷ rival:")
	legend := "\nMedian (minimum–maximum). The ratio is that of the medians; a rival's best variant counts.\n"
	for _, m := range list {
		for _, g := range m.goals {
			t.Rows = append(t.Rows, m.line(g))
		}
		if m.err != nil {
			legend += report.Failures("**"+m.name+" failed:**", m.err)
		}
	}
	return heading + t.String() + legend + "\n" + notes
}

// heading says what was measured, where and how.
func (v *versus) heading(ctx context.Context, only string) string {
	command := fmt.Sprintf("go run ./testground/internal/bench/crdt -n %d", v.n)
	if only != "" {
		command += fmt.Sprintf(" -only %q", only)
	}
	few := ""
	if v.n < repetitionsMin {
		few = fmt.Sprintf(" Fewer than %d repetitions: a trial, not a result.", repetitionsMin)
	}
	return fmt.Sprintf("# Documents compared with other CRDTs\n\n%s; %s. %s. Load before: %s. %d repetitions: `%s`.%s\n",
		sysinfo.Describe(), v.nodeVersion(ctx), v.versions(), loadavg(), v.n, command, few)
}

func (v *versus) nodeVersion(ctx context.Context) string {
	out, err := exec.CommandContext(ctx, v.node, "--version").Output()
	if err != nil {
		return "Node.js of unknown version"
	}
	return "Node.js " + strings.TrimSpace(string(out))
}

// versions are those of the rivals: as they are installed, and as they are linked.
func (v *versus) versions() string {
	var list []string
	for _, library := range []struct{ name, folder string }{{yjs, "yjs"}, {loro, "loro-crdt"}, {automerge, "@automerge/automerge"}} {
		list = append(list, library.name+" "+packageVersion(filepath.Join(filepath.Dir(v.script), "node_modules", library.folder, "package.json")))
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, m := range info.Deps {
			if m.Path == "github.com/ipfs/go-ds-crdt" {
				list = append(list, goDSCRDT+" "+m.Version)
			}
		}
	}
	return strings.Join(list, ", ")
}

// packageVersion is what a package.json says, or "?".
func packageVersion(path string) string {
	b, err := os.ReadFile(path)
	var p struct{ Version string }
	if err == nil {
		err = json.Unmarshal(b, &p)
	}
	if err != nil || p.Version == "" {
		return "?"
	}
	return p.Version
}
