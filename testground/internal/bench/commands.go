// Package bench makes the tables of docs/benchmarks.md from simulated runs and from real daemons.
package bench

import (
	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// Commands are those that testground adds to the simulator's own.
func Commands() []runner.Command {
	return []runner.Command{
		{Name: "versus", Do: versus, Doc: "compare p2pnode with other libraries in flash-crowd, find or gossip"},
		{Name: "bench", Do: exchange, Doc: "compare the block exchange with the bandwidth bound and with boxo"},
		{Name: "attacks", Do: attacks, Doc: "check the goals under Sybil, eclipse and invalid-data attacks"},
		{Name: "costs", Do: costs, Doc: "measure the simulator's CPU time and memory by network size"},
		{Name: "validate", Do: validate, Doc: "compare the simulated networks with real daemons (root on Linux)"},
		{Name: "reach", Do: traversal, Doc: "measure NAT traversal with real p2pnode and Kubo daemons (root on Linux)"},
	}
}

// onNet returns a command with the flag that selects net, unless that is the default.
func onNet(command, net string) string {
	if net == sim.DefaultMedium {
		return command
	}
	return command + " -net " + net
}
