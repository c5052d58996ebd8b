// Command testground simulates and measures networks of p2pnode nodes, in one process and in
// virtual time. docs/guides/simulate.md is its guide.
//
//	go run ./testground list
//	go run ./testground run bootstrap -peers 300 -seed 7 -set uplink=20mbit -report out.html
//	go run ./testground run bootstrap -procs -peers 10
//	go run ./testground soak -minutes 10
//	go run ./testground reach
//	go run ./testground campaign -short durability
//
// With -procs each peer is a daemon in its own process, in real time.
//
// Each run is a child process that streams its measurements to this one, so they survive a panic.
package main

import (
	"slices"

	"github.com/p2pnode/p2pnode/testground/internal/bench"
	"github.com/p2pnode/p2pnode/testground/internal/campaign"
	"github.com/p2pnode/p2pnode/testground/internal/catalog"
	"github.com/p2pnode/p2pnode/testground/internal/runner"
)

func main() { runner.Main(slices.Concat(bench.Commands(), campaign.Commands(), catalog.Commands())...) }
