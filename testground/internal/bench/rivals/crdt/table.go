package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/sysinfo"
)

// row returns the row of one target, from all runs or from the first runs.
func (m *measure) row(t target, samples score.Samples) score.Row {
	r := score.Row{What: m.what, Unit: m.unit, More: t.goal.IsMinimum(), Goal: t.goal, Ours: *samples.Of(t.ours), Rival: t.rival}
	if t.label != "" {
		r.What += ": " + t.label
	}
	if t.rival != "" && m.err == nil {
		r.Others = samples
	}
	return r
}

// line formats the row of one target.
func (m *measure) line(t target) string {
	r := m.row(t, m.samples)
	rival, verdict := r.Best(), r.Verdict()
	if m.err != nil {
		verdict = "**failed**"
	}
	cell := func(name string) string { return strings.TrimSpace(name + " " + m.samples.Of(name).String()) }
	var others []string
	for _, w := range m.ways {
		if w.who != rival && !strings.HasPrefix(w.who, ours) {
			others = append(others, cell(w.who))
		}
	}
	return report.Row(r.What, r.Ratio(), r.Goal.String()+" "+cmp.Or(r.Rival, r.Unit), verdict, r.Unit, r.Ours.String(),
		cell(rival), strings.Join(others, "; "), m.row(t, m.first).Ratio())
}

// markdown is the whole report.
func markdown(heading string, list []*measure) string {
	t := report.NewTable("Measurement", "p2pnode ÷ rival:", "Goal", "Reached", "Unit", "p2pnode:", "Rival:", "Others", "First run, p2pnode ÷ rival:")
	legend := "\nMedian (minimum–maximum). The ratio is that of the medians; a rival's best variant counts.\n"
	for _, m := range list {
		for _, g := range m.targets {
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
	command := fmt.Sprintf("go -C testground/internal/bench/rivals run ./crdt -n %d", v.n)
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
