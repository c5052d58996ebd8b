package main

import (
	"slices"

	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

// regressionMax is how much worse than an older build a figure may be.
const regressionMax = 1.1

// pair puts an older build of this program in the rivals' place. It does each of p2pnode's tasks, with its files in dir.
func (m *measure) pair(program, dir string) {
	var ways []way
	var targets []target
	for _, w := range m.ways {
		i := slices.IndexFunc(m.targets, func(t target) bool { return t.ours == w.who })
		if i < 0 {
			continue
		}

		// A rival is found by the start of its name, so the brackets keep one name from starting another.
		old := way{who: "before (" + w.who + ")", words: slices.Clone(w.words), value: w.value}
		old.words[0] = program
		old.words[len(old.words)-1] = dir
		ways = append(ways, w, old)

		goal := score.AtMost(regressionMax)
		if m.targets[i].goal.IsMinimum() {
			goal = score.AtLeast(1 / regressionMax)
		}
		targets = append(targets, target{label: m.targets[i].label, ours: w.who, rival: old.who, goal: goal.Times()})
	}
	m.ways = ways
	m.targets = targets
}
