package runner

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/machine"
	"github.com/p2pnode/p2pnode/testground/internal/scenario"
)

// A floor is a level of simulation: complete nodes, or only the pure state machines, which allows far more peers.
const (
	floorNode    = "node"
	floorMachine = "machine"

	floorDoc = "`level` to simulate: node for complete nodes, or machine for only the state machines"
)

// machineMB is the memory of one state machine with its connections. machineBlockB is the memory for each block that it
// has or wants, without the block's bytes, which all machines share.
const (
	machineMB     = 0.06
	machineBlockB = 3000
)

// onMachines reports whether the job simulates only the state machines.
func (j Job) onMachines() bool { return j.floor == floorMachine }

// floorOf finds -floor in unparsed arguments. It is needed first, because it selects the scenarios, and so the meaning
// of all other flags.
func floorOf(args []string) string {
	floor := floorNode
	for i, a := range args {
		name, value, set := strings.Cut(strings.TrimLeft(a, "-"), "=")
		switch {
		case name != "floor" || !strings.HasPrefix(a, "-"):
		case set:
			floor = value
		case i+1 < len(args):
			floor = args[i+1]
		}
	}
	return floor
}

// findOn finds a scenario on a floor.
func findOn(floor, name string) (Job, error) {
	j := Job{floor: floor, Values: make(map[string]string)}
	switch floor {
	case floorNode:
		s, err := scenario.Find(name)
		if err != nil {
			return Job{}, usageError{err}
		}
		j.Scenario = s
	case floorMachine:
		m, found := machine.Find(name)
		if !found {
			var names []string
			for _, s := range machine.Scenarios() {
				names = append(names, s.Name)
			}
			err := fmt.Errorf("no scenario %q for -floor machine; did you mean %s? See testground list -floor machine", name, scenario.Nearest(name, names))
			return Job{}, usageError{err}
		}
		j.machine, j.Scenario = m, story(m)
	default:
		floors := []string{floorNode, floorMachine}
		return Job{}, Usagef("-floor: no level %q; did you mean %s?", floor, scenario.Nearest(floor, floors))
	}
	return j, nil
}

// story converts the description of a state machine scenario to that of an ordinary one.
func story(m machine.Scenario) scenario.Scenario {
	s := scenario.Scenario{Name: m.Name, Doc: m.Doc, Peers: m.Peers, TimeMax: m.TimeMax}
	for _, p := range m.AllParams() {
		s.Params = append(s.Params, scenario.Param(p))
	}
	return s
}

// checkMachines refuses options that -floor machine does not support.
func (j Job) checkMachines() error {
	switch {
	case j.Exact:
		return Usagef("-det needs complete nodes: -floor machine is always deterministic")
	case !j.namesDefaultNet() || j.real || j.procs:
		return Usagef("-net, -real and -procs need complete nodes: -floor machine has its own network model")
	}
	if _, err := j.machine.Values(j.Values); err != nil {
		return usageError{err}
	}
	return nil
}

// runMachines runs a job of -floor machine.
func (j Job) runMachines(tell *eventWriter) {
	told := time.Duration(0)
	res, err := j.machine.Run(machine.RunOptions{
		Seed: j.Seed, Peers: j.Peers, Params: j.Values, TimeMax: j.limit, Follow: tell,
		Tick: func(at time.Duration, up int) {
			if now := wallTime(); now-told >= tellTime {
				told = now
				tell.event(event{At: at, Up: up})
			}
		},
	})
	t := res.Tally
	tell.event(event{At: res.Time, Text: fmt.Sprintf("%d events, %d steps of the exchange, %d blocks delivered", t.Events, t.Steps, t.Delivered)})
	end := event{At: res.Time, End: true, Hash: res.Trace}
	if err != nil {
		end.Error = err.Error()
	}
	tell.event(end)
}

// list shows the scenarios of a floor.
func (c CLI) list(_ context.Context, args []string) error {
	set := flag.NewFlagSet("list", flag.ContinueOnError)
	floor := new(floorNode)
	if c.own == nil {
		set.StringVar(floor, "floor", floorNode, floorDoc)
	}
	if err := c.ParseFlags(set, args); err != nil {
		return err
	}

	if c.own != nil {
		for _, s := range c.own {
			c.listOne(s, s.AllParams(), "")
		}
		return nil
	}

	if *floor == floorMachine {
		for _, m := range machine.Scenarios() {
			c.listOne(story(m), story(m).Params, "")
		}
		return nil
	}
	// This lookup only checks the floor's name.
	if _, err := findOn(*floor, scenario.All()[0].Name); err != nil {
		return err
	}

	for _, s := range scenario.All() {
		note := ""
		if _, found := machine.Find(s.Name); found {
			note = "; also -floor machine"
		}
		c.listOne(s, s.AllParams(), note)
	}

	var others []string
	for _, m := range machine.Scenarios() {
		if _, err := scenario.Find(m.Name); err != nil {
			others = append(others, m.Name)
		}
	}
	fmt.Fprintln(c.Out, "Only with -floor machine:", strings.Join(slices.Sorted(slices.Values(others)), ", "))
	return nil
}

// listOne shows a scenario.
func (c CLI) listOne(s scenario.Scenario, params []scenario.Param, note string) {
	fmt.Fprintf(c.Out, "%-16s %s (%d peers%s)\n", s.Name, s.Doc, s.Peers, note)
	writeParams(c.Out, params)
}

// floorName returns the job's value of -floor.
func (j Job) floorName() string { return cmp.Or(j.floor, floorNode) }

// estimateMachinesMB estimates the memory of a job of -floor machine.
func (j Job) estimateMachinesMB() float64 {
	params, err := j.machine.Values(j.Values)
	if err != nil {
		return 0 // Check reports the error
	}
	size, errSize := strconv.ParseFloat(params["size"], 64)
	block, errBlock := strconv.ParseFloat(params["block"], 64)
	blocks := 0.0
	if errSize == nil && errBlock == nil && block > 0 {
		blocks = size / block
	}
	return baseMB + float64(j.Peers)*(machineMB+blocks*machineBlockB/megabyte) + size/megabyte
}
