package bench

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/report"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// title returns the section's heading, which differs for short runs.
func (s *attackSuite) title() string {
	if s.short {
		return "## Smaller networks"
	}
	return "## All attacks"
}

// result is the outcome of one criterion.
type result struct {
	attack attack
	metric metric
	runs   int // the expected number
	goal   score.Goal
	ours   []float64 // the worst last
	theirs []float64 // the same for the rival; empty without one
}

// results returns the outcomes of all criteria, including those that were not run.
func (s *attackSuite) results() (list []result) {
	for _, a := range s.list {
		runs := make(map[string][]measure.Run)
		for _, client := range s.clients(a) {
			for seed := s.from; seed <= s.to; seed++ {
				j, _ := a.job(client, s.net, seed, s.short) // plan has checked it
				if run, ok := s.ran[j.String()]; ok {
					runs[client] = append(runs[client], run)
				}
			}
		}
		for _, goal := range a.goals {
			r := result{attack: a, metric: goal, runs: int(s.to - s.from + 1), ours: figures(runs[scenario.Ours], goal), theirs: figures(runs[a.rival], goal)}
			b, _ := findBound(goal.series, runs[scenario.Ours]...)
			r.goal = score.AtMost(b.Value * goal.scale)
			if b.Label == scenario.AtLeast {
				r.goal = score.AtLeast(b.Value * goal.scale)
				slices.Reverse(r.ours)
				slices.Reverse(r.theirs)
			}
			list = append(list, r)
		}
	}
	return list
}

// reached reports whether the runs that were made meet the goal.
func (r result) reached() bool {
	if len(r.ours) == 0 {
		return false
	}
	v := r.ours[len(r.ours)-1]
	if r.attack.median {
		v = median(r.ours)
	}
	return r.goal.Met(v)
}

// holds reports whether every seed was run and the goal is met.
func (r result) holds() bool { return len(r.ours) == r.runs && r.reached() }

// verdict returns the outcome in words.
func (r result) verdict() string {
	text := "missed"
	switch {
	case len(r.ours) == 0:
		return "no result"
	case r.reached():
		text = "holds"
	}
	if len(r.ours) < r.runs {
		text += fmt.Sprintf(", in %d of %d runs", len(r.ours), r.runs)
	}
	return text
}

func (r result) want() string {
	if len(r.ours) == 0 {
		return "–" // only the runs know the goal
	}
	return r.goal.String()
}

func (r result) String() string {
	return fmt.Sprintf("%-8s %s: %s, %s, want %s", r.verdict(), r.attack.name, r.metric.title, spread(r.ours), r.want())
}

// section is the table in Markdown.
func (s *attackSuite) section(results []result) string {
	command := onNet("go run ./testground attacks -seeds "+s.seeds, s.net)
	if s.short {
		command += " -short"
	}
	t := report.NewTable("attack", "measurement", "goal:", "p2pnode:", "", "other software:")
	for i, r := range results {
		name := r.attack.name
		if i > 0 && name == results[i-1].attack.name {
			name = ""
		}
		theirs := "–"
		if len(r.theirs) > 0 {
			theirs = r.attack.rival + " " + spread(r.theirs)
		}
		t.Add(name, r.metric.title, r.want(), spread(r.ours), r.verdict(), theirs)
	}
	return fmt.Sprintf("%s\n\nMedians of the seeds, and the worst in brackets: `%s`\n%s%s",
		s.title(), command, t, report.Failures("Failed:", s.failed...))
}
