// Package campaign searches for mistakes with many simulated runs.
package campaign

import "github.com/p2pnode/p2pnode/testground/internal/runner"

// Commands are those that testground adds to the simulator's own.
func Commands() []runner.Command {
	return []runner.Command{
		{Name: "soak", Do: soak, Doc: "run random scenarios, mostly mixed faults, for -minutes or until one fails"},
		{Name: "broken", Do: broken, Doc: "build with one seeded mistake at a time, and check that a run finds it"},
	}
}
