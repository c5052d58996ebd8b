// Package lab simulates a network of hundreds of peers in one process, in virtual time. The peers are
// complete nodes that run your app, or plain libp2p hosts that run your protocol.
//
// A [Scenario] is ordinary Go code that starts peers, partitions, crashes and heals them, and checks what
// they hold. [Test] runs one within go test. [Main] makes a program of some, with commands to run, replay,
// compare and sweep them. docs/guides/simulate.md is the guide.
//
// # Virtual time
//
// A scenario runs in a [testing/synctest] bubble. Package time works as usual, but the clock advances only
// while every goroutine waits, so time.Sleep(time.Hour) takes no longer than the peers' work in that hour.
// Three rules follow:
//
//   - Use no real sockets or child processes.
//   - Hold no [sync.Mutex] across a sleep or a network call: the clock stops while a goroutine waits for one.
//   - End every goroutine when its context ends. One that outlives the network fails the run.
//
// # Seeds
//
// The seed decides the peers' keys, the topology, jitter, loss and each Rand. The flag -det also fixes the
// order of goroutines, maps and select, and the random numbers that libraries draw, so that a run repeats exactly.
package lab

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/runner"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// Scenario is a script for a network.
type Scenario struct {
	// Name selects the scenario on the command line. [Test] needs none.
	Name string
	// Doc describes it in one line.
	Doc string
	// Peers is the size of the network, unless -peers gives another. Default: 20.
	Peers int
	// Params are what -set and -vary can change, beside the links' uplink, downlink, jitter, loss and latency.
	Params []Param
	// Limit is the simulated time after which Run's context ends and the run fails. Default: one hour.
	Limit time.Duration
	// PeerMB is the memory that your code and data take for each peer, in MB. It adds to the estimate by which a run or
	// a batch is refused that would not fit. Default: 0.
	PeerMB float64
	// Run is the script. No peer has started yet. The run fails if it returns an error.
	Run func(ctx context.Context, net *Network) error
}

// Param is a parameter of a scenario, which [Network.Int] and its siblings read. Doc labels the axis of a
// sweep, so it should name the unit.
type Param struct {
	Name, Default, Doc string
}

// Main is the main function of a simulator for these scenarios, with the commands list, run, sweep, replay
// and compare. It does not return. Each run is a child process of the same program, so code before the call
// runs once more for each.
func Main(scenarios ...Scenario) {
	var all []scenario.Scenario
	for _, s := range scenarios {
		err := s.check()
		if s.Name == "" || s.Name[0] == '-' || strings.ContainsAny(s.Name, ` /\`) || slices.ContainsFunc(all, func(o scenario.Scenario) bool { return o.Name == s.Name }) {
			err = fmt.Errorf("scenario %q needs a Name of its own, such as flash-crowd", s.Name)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "lab.Main:", err)
			os.Exit(runner.ExitUsage)
		}
		all = append(all, s.inner())
	}
	runner.MainOf(all)
}

// Test runs a scenario, and fails t if the scenario fails. Run may also call t.Error and t.Fatal.
//
// The flags are those of the command run: -peers, -seed, -set, -limit, -stall, -net, -real, -logs, -trace, -det
// and -schedule. The environment variable LAB_FLAGS overrides them. Without -seed, each test draws a seed, and prints it with
// the command that replays it. With -det, the test is built again with a patched runtime and runs in a
// child process. Under the race detector, Test sets GOMAXPROCS to 1.
//
// A panic, a leaked goroutine, a passed Limit and a stalled clock fail t and name the peer. Only a panic in a
// goroutine that lab did not start ends the test binary; see [Peer.Go]. The flag -isolate contains that too, by
// repeating the test in a child process. As with -det, Run then sets no variable of this process.
func Test(t *testing.T, s Scenario, flags ...string) {
	t.Helper()
	if err := s.check(); err != nil {
		t.Fatal("lab.Test:", err)
	}
	runner.Test(t, s.inner(), flags)
}

func (s Scenario) check() error {
	if s.Run == nil {
		return fmt.Errorf("scenario %q has no Run", s.Name)
	}
	if !(s.PeerMB >= 0) {
		return fmt.Errorf("scenario %q has a PeerMB of %v", s.Name, s.PeerMB)
	}
	taken := []string{"", "peers", "net"}
	for _, p := range s.inner().AllParams() {
		if slices.Contains(taken, p.Name) || strings.Contains(p.Name, "=") {
			return fmt.Errorf("scenario %q: the parameter name %q is taken or invalid", s.Name, p.Name)
		}
		taken = append(taken, p.Name)
	}
	return nil
}

func (s Scenario) inner() scenario.Scenario {
	inner := scenario.Scenario{Name: s.Name, Doc: s.Doc, Peers: cmp.Or(s.Peers, 20), TimeMax: cmp.Or(s.Limit, time.Hour)}
	inner.Foreign, inner.PeerMB = true, s.PeerMB
	for _, p := range s.Params {
		inner.Params = append(inner.Params, scenario.Param(p))
	}
	inner.Run = func(ctx context.Context, r *scenario.Run) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		net := newNetwork(r)
		defer net.endApps()
		if _, err := net.Add(r.Peers); err != nil {
			return err
		}
		return s.Run(ctx, net)
	}
	return inner
}
