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

	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/sysinfo"
)

// Names of a row's other samples. Only Kubo has a second way.
const (
	usualWay = "usual"
	bestWay  = "best"
)

// column returns the sample of p2pnode, or that of its rival's usual way.
func column(r *score.Row, isOurs bool) *score.Sample {
	if isOurs {
		return &r.Ours
	}
	return r.Others.Of(usualWay)
}

// table is what is printed at the end.
type table struct {
	rows   []score.Row
	sends  []score.Row // beside croc
	lives  []score.Row // beside Syncthing and rsync
	copies []score.Row // beside rsync
	links  []score.Row // beside plain TCP and all rivals
	crowds []score.Row // beside libtorrent and Kubo
	serves []score.Row // beside Kubo and nginx
	lines  []lineRow   // beside curl
	notes  []string
	paired bool // an older p2pnode stands in for Kubo
}

func (t *table) add(rows ...score.Row) { t.rows = append(t.rows, rows...) }

func (t *table) note(format string, args ...any) {
	t.notes = append(t.notes, fmt.Sprintf(format, args...))
}

func (t *table) markdown(heading string) string {
	rival, sender, watcher := "Kubo", "croc", "Syncthing"
	if t.paired {
		rival, sender, watcher = "before", "before", "before"
	}
	kubo := report.NewTable("Measurement", "Unit", "p2pnode", rival+", usual way", rival+", best way", "p2pnode ÷ "+rival, "Goal", "Baseline", "")
	for _, r := range t.rows {
		r.Goal = t.goalOf(r)
		kubo.Add(r.What, r.Unit, r.Ours.String(), r.Others.Of(usualWay).String(), r.Others.Of(bestWay).String(), r.Ratio(), r.Goal.String(), baselineCell(r), r.Verdict())
	}
	croc := report.NewTable("Measurement", "Unit", "p2pnode", sender, "p2pnode ÷ "+sender, "Goal", "")
	for _, r := range t.sends {
		r.Goal = t.goalOf(r)
		croc.Add(r.What, r.Unit, r.Ours.String(), r.Others.Of(usualWay).String(), r.Ratio(), r.Goal.String(), r.Verdict())
	}
	live := report.NewTable("Live folder", "Unit", "p2pnode", watcher, "rsync", "p2pnode ÷ "+watcher, "Goal", "")
	for _, r := range t.lives {
		r.Goal = t.goalOf(r)
		r.Rival = strings.ToLower(watcher)
		live.Add(r.What, r.Unit, r.Ours.String(), r.Others.Of(r.Rival).String(), r.Others.Of("rsync").String(), r.Ratio(), r.Goal.String(), r.Verdict())
	}
	versions := report.NewTable("Versions", "Unit", "p2pnode", "rsync -z", "before", "p2pnode ÷ rsync", "p2pnode ÷ before", "Goal", "")
	for _, r := range t.copies {
		byBefore := r
		byBefore.Rival = "before"
		versions.Add(r.What, r.Unit, r.Ours.String(), r.Others.Of("rsync").String(), r.Others.Of("before").String(), r.Ratio(), byBefore.Ratio(), r.Goal.String(), r.Verdict())
	}
	links := report.NewTable("Link", "Unit", "p2pnode", "TCP with BBR", "croc", "Syncthing", rival, "p2pnode ÷ croc", "Goal", "")
	for _, r := range t.links {
		of := func(name string) string { return r.Others.Of(name).String() }
		links.Add(r.What, r.Unit, r.Ours.String(), of("bbr"), of("croc"), of("syncthing"), of("kubo"), r.Ratio(), r.Goal.String(), r.Verdict())
	}
	crowds := report.NewTable(fmt.Sprintf("The last of %d readers", crowdPeers), "Unit", "p2pnode", torrentName, rival, "Ratio", "Goal", "Baseline", "")
	for _, r := range t.crowds {
		crowds.Add(r.What, r.Unit, r.Ours.String(), r.Others.Of(torrentName).String(), r.Others.Of(usualWay).String(), r.Ratio(), r.Goal.String(), baselineCell(r), r.Verdict())
	}
	lines := report.NewTable("Cell", "Line and download", "p2pnode", "curl", "Goal, at most", "")
	for _, r := range t.lines {
		lines.Add(r.columns()...)
	}
	gateway := report.NewTable("Gateway, requests/s", "p2pnode", rival, "nginx", "p2pnode ÷ "+rival, "p2pnode ÷ nginx", "Goal", "")
	for _, r := range t.serves {
		r.Goal = t.goalOf(r)
		byKubo, byNginx := r, r
		byKubo.Rival, byNginx.Rival = usualWay, nginxName
		goal := r.Goal.String()
		if r.Rival == nginxName {
			goal += " nginx"
		}
		gateway.Add(r.What, r.Ours.String(), r.Others.Of(usualWay).String(), r.Others.Of(nginxName).String(), byKubo.Ratio(), byNginx.Ratio(), goal, r.Verdict())
	}
	legend := "\nMedian (minimum–maximum). The ratio, and a goal marked ×, are against croc, Syncthing, rsync or the better of Kubo's ways.\n"
	if len(t.notes) > 0 {
		legend += "\n- " + strings.Join(t.notes, "\n- ") + "\n"
	}
	return heading + kubo.String() + croc.String() + live.String() + versions.String() + links.String() + crowds.String() + lines.String() + gateway.String() + legend
}

// goalOf returns a row's goal. A ratio to a rival is no goal beside an older build.
func (t *table) goalOf(r score.Row) score.Goal {
	if t.paired && r.Goal.IsRatio() {
		return score.Goal{}
	}
	return r.Goal
}

func baselineCell(r score.Row) string {
	if r.Baseline == 0 {
		return "–"
	}
	return report.Figure(r.Baseline)
}

// heading says what was measured, where and how.
func heading(ctx context.Context, v *versus, flags *flag.FlagSet) string {
	command := "versus"
	flags.Visit(func(f *flag.Flag) {
		if !slices.Contains([]string{"p2pnode", "kubo", "croc", "before", "out", "pair"}, f.Name) { // where things lie says nothing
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
