package bench

import (
	"errors"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/runner/runnertest"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// TestWorkloads: every workload is a valid job on every network, in both sizes.
func TestWorkloads(t *testing.T) {
	for _, v := range []validation{{short: true}, {short: false}} {
		for _, w := range workloads() {
			for _, net := range append(sim.MediumNames(), realNet) {
				j, err := v.job(w, net, 1)
				if err := errors.Join(err, j.Check()); err != nil || j.Record().Procs != (net == realNet) {
					t.Errorf("%s on %s is %s: %v", w.name, net, j, err)
				}
			}
		}
	}
}

// TestValidationGoal: every large deviation is marked, but only the default network's fails. A rough row has more room.
func TestValidationGoal(t *testing.T) {
	took := func(seconds float64) []measure.Run {
		return []measure.Run{{Measures: []measure.Summary{{Name: "time_s", Count: 1, Max: seconds}}}}
	}
	for _, c := range []struct {
		net, rough string
		runs       []measure.Run
		cell       string
		missed     bool
	}{
		{"cubic", "", took(7.5), "0.75", false},
		{"cubic", "", took(6.5), "**0.65**", true},
		{"cubic", "", took(13.5), "**1.35**", true},
		{"cubic", "BBR", took(13.5), "**1.35**", false},
		{"cubic", "BBR", took(21), "**2.10**", true},
		{"cubic", "BBR", took(4), "**0.40**", true},
		{"mem", "", took(1), "**0.10**", false},
		{"cubic", "", nil, "–", true},
	} {
		w := workload{name: "it", time: metric{series: "time_s", figure: most, scale: 1}, rough: c.rough}
		v := validation{list: []workload{w}, nets: []string{c.net}}
		v.runs = map[pairing][]measure.Run{{"it", realNet}: took(10), {"it", c.net}: c.runs}
		text, missed := v.section()
		if !strings.Contains(text, "| "+c.cell+" | "+c.rough+" |") || (missed != nil) != c.missed {
			t.Errorf("%s: want %s and missed %v, got %v:\n%s", c.net, c.cell, c.missed, missed, text)
		}
	}
}

func TestValidateMistakes(t *testing.T) {
	c := runnertest.New(t, Commands())
	for _, args := range []string{"-only nothing", "-nets real", "-seeds 2..1", "more"} {
		c.Do(t, runner.ExitUsage, strings.Fields("validate "+args)...)
	}
}
