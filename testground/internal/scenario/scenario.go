// Package scenario defines the simulations, one per file: a topology, a population, a script,
// invariants and measurements.
//
// A scenario is ordinary Go in the network's time: it waits with time.Sleep, uses node.Node like any
// program, and fails by returning an error.
//
// Invariant: all choices come from the network's Rand, so the seed, peers and parameters decide them.
package scenario

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/bitrate"
	"github.com/p2pnode/p2pnode/internal/base/suggest"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// Scenario describes one simulation.
type Scenario struct {
	Name   string
	Doc    string // one line
	Peers  int    // the default number
	Params []Param
	// Clients lists other software that its peers can run; see the parameter client.
	Clients []string
	// Daemons tells whether its peers can be real daemons.
	Daemons Daemons
	// TimeMax limits a run, in simulated time.
	TimeMax time.Duration
	Run     func(ctx context.Context, r *Run) error

	// Foreign marks a user's scenario. The names of its Params mean nothing to the simulator.
	Foreign bool
	// PeerMB is the memory that the scenario's own code takes for each peer.
	PeerMB float64
}

// Daemons says whether a scenario's peers can be daemons, which a script controls only through their API.
type Daemons int

// A script's demands on daemons.
const (
	NoDaemons    Daemons = iota // it needs more than the API offers
	AnyDaemons                  // it works on any network, even loopback
	LinedDaemons                // it also needs links that can be shaped
)

// Param is a parameter of a scenario. Every one has a default.
type Param struct {
	Name    string
	Default string
	Doc     string
}

// lineParams are those of every scenario.
var lineParams = []Param{
	{"uplink", "50mbit", "bandwidth per peer; 0 is unlimited"},
	{"downlink", "50mbit", "bandwidth per peer; 0 is unlimited"},
	{"jitter", "5ms", "maximum random delay of a packet, at each end"},
	{"loss", "0", "share of packets lost between two peers"},
	{"latency", "", "one-way latency of all pairs, such as 50ms, or a CSV file of those between regions (default: 8 cloud regions)"},
}

// These parameters help a network of thousands fit into one machine, whose memory goes mostly to connections.
var (
	rampParam  = Param{"ramp", "0s", "period over which peers start"}
	connsParam = Param{"conns", "0", "low watermark of connections, a third of the high one; 0 is the node's default"}
)

// All lists the scenarios.
func All() []Scenario {
	return []Scenario{
		bootstrap, catchUp, chatter, churn, editors, fetchDAG, flashCrowd, flood, freeRide, gossip, idle, internet, joiners, liars, mixedFaults, nat, pairs, partition, policer, region, restart, slow,
		censor, comebackExchange, comebackGossip, crowdOut, garbage, muteMesh, sybil,
	}
}

// Find returns the scenario of that name, or an error that names the nearest.
func Find(name string) (Scenario, error) {
	return Lookup("scenario", name, All(), func(s Scenario) string { return s.Name })
}

// Lookup returns the item with a name, or an error that suggests the nearest name. kind is a noun for the items.
func Lookup[T any](kind, name string, items []T, nameOf func(T) string) (none T, err error) {
	var names []string
	for _, item := range items {
		if nameOf(item) == name {
			return item, nil
		}
		names = append(names, nameOf(item))
	}
	return none, fmt.Errorf("no %s %q; did you mean %s?", kind, name, Nearest(name, names))
}

// AllParams lists a scenario's parameters and those that all have.
func (s Scenario) AllParams() []Param { return slices.Concat(s.clientParam(), s.Params, lineParams) }

// Run is one run of a scenario.
type Run struct {
	Net     *sim.Network
	Peers   int
	Measure *measure.Recorder
	// Logf prints a progress message.
	Logf func(format string, args ...any)
	// Daemon starts a peer as a daemon. If it is nil, the peers run in this process, with the software that the
	// parameter client names.
	Daemon func(context.Context, sim.Seat) (sim.Guest, error)

	values, defaults map[string]string
	regions, added   int
	foreign          bool
	err              atomic.Pointer[error] // the first error of reading a parameter
}

// NewRun prepares a run. Values that are not given have their defaults; an unknown
// one is an error.
func NewRun(s Scenario, n *sim.Network, peers int, values map[string]string) (*Run, error) {
	r := &Run{Net: n, Peers: peers, Measure: measure.New(), Logf: func(string, ...any) {}, values: make(map[string]string), regions: sim.RegionCount}
	r.foreign = s.Foreign
	var names []string
	for _, p := range s.AllParams() {
		r.values[p.Name] = p.Default
		names = append(names, p.Name)
	}
	r.defaults = maps.Clone(r.values)
	for name, v := range values {
		if _, known := r.values[name]; !known {
			return nil, fmt.Errorf("scenario %s has no parameter %q; did you mean %s?", s.Name, name, Nearest(name, names))
		}
		r.values[name] = v
	}
	if err := s.checkClient(r.values["client"]); err != nil {
		return nil, err
	}
	if err := r.Line().Check(); err != nil {
		return nil, fmt.Errorf("parameter %w", err)
	}
	if rtt := r.rtt(); rtt > fabric.DelayMax {
		return nil, fmt.Errorf("parameter rtt: %v is more than %v", rtt, fabric.DelayMax)
	}
	if err := r.Check(); err != nil {
		return nil, err
	}
	if err := r.loadLatencies(); err != nil {
		return nil, fmt.Errorf("parameter latency: %w", err)
	}
	return r, nil
}

// rtt returns the value of rttParam, or 0. The script reports a malformed one.
func (r *Run) rtt() time.Duration {
	if r.foreign {
		return 0
	}
	rtt, _ := time.ParseDuration(r.values[rttParam.Name])
	return rtt
}

// Regions returns the number of regions over which the peers are spread.
func (r *Run) Regions() int { return r.regions }

// CheckLatency refuses a latency that no network can honour.
func CheckLatency(d time.Duration) error {
	if d < 0 || d > fabric.DelayMax {
		return fmt.Errorf("%v is not between 0 and %v", d, fabric.DelayMax)
	}
	return nil
}

func (r *Run) loadLatencies() error {
	if r.values["latency"] == "" {
		return nil
	}
	if r.rtt() > 0 {
		return errors.New("the parameter rtt would override it; add -set rtt=0s")
	}

	if d, err := time.ParseDuration(r.values["latency"]); err == nil {
		if r.Net != nil {
			r.Net.SetUniformLatency(d)
		}
		return CheckLatency(d)
	}

	m, err := sim.LoadMatrix(r.values["latency"])
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w; want a CSV file, or a duration such as 50ms", err)
	}
	r.regions = len(m)
	if err == nil && r.Net != nil {
		r.Net.SetLatency(m.Latency)
	}
	return err
}

// parse reads a parameter. Its error is kept for Check, and the script goes on with the default.
func parse[T any](r *Run, name string, f func(string) (T, error)) T {
	text, known := r.values[name]
	v, err := f(text)
	if !known {
		err = errors.New("the scenario does not declare it")
	}
	if err != nil {
		r.Refuse(fmt.Errorf("parameter %s: %w", name, err))
		v, _ = f(r.defaults[name])
	}
	return v
}

// parseAs is parse with an error that names the expected form.
func parseAs[T any](r *Run, name, want string, f func(string) (T, error)) T {
	return parse(r, name, func(text string) (T, error) {
		v, err := f(strings.TrimSpace(text))
		if err != nil {
			err = fmt.Errorf("%q is not %s", text, want)
		}
		return v, err
	})
}

// Text, Int, Float, Share, Duration and Rate read parameters. Check reports whether all were
// well-formed.
func (r *Run) Text(name string) string { return r.values[name] }

// Declared is Text for a parameter that the scenario must have.
func (r *Run) Declared(name string) string {
	return parse(r, name, func(s string) (string, error) { return s, nil })
}

// Int reads a whole number.
func (r *Run) Int(name string) int { return parseAs(r, name, "a whole number", strconv.Atoi) }

// Float reads a number.
func (r *Run) Float(name string) float64 {
	return parseAs(r, name, "a number", func(s string) (float64, error) { return within(s, -math.MaxFloat64, math.MaxFloat64) })
}

// Share reads a number from 0 to 1, or a percentage.
func (r *Run) Share(name string) float64 {
	return parseAs(r, name, "a share such as 0.02 or 2%, between 0 and 1", func(s string) (float64, error) {
		if number, is := strings.CutSuffix(s, "%"); is {
			s = strings.TrimSpace(number) + "e-2"
		}
		return within(s, 0, 1)
	})
}

func within(text string, low, high float64) (float64, error) {
	v, err := strconv.ParseFloat(text, 64)
	if !(v >= low && v <= high) {
		return 0, strconv.ErrRange
	}
	return v, err
}

// Duration reads a duration that is not negative.
func (r *Run) Duration(name string) time.Duration {
	return parseAs(r, name, "a duration such as 50ms or 2m", func(s string) (time.Duration, error) {
		if strings.HasPrefix(s, "-") {
			return 0, strconv.ErrRange
		}
		return time.ParseDuration(s)
	})
}

// Rate reads bits per second, such as 20mbit.
func (r *Run) Rate(name string) int { return parse(r, name, ParseRate) }

// Refuse keeps the first error about a setting for Check.
func (r *Run) Refuse(err error) { r.err.CompareAndSwap(nil, &err) }

// Check returns the first error among the parameters that were read.
func (r *Run) Check() error {
	if err := r.err.Load(); err != nil {
		return *err
	}
	return nil
}

// ParseRate reads bits per second: a number with kbit, mbit, gbit or nothing.
func ParseRate(s string) (int, error) { return bitrate.ParseBits(s) }

// Line returns the line that the common parameters describe.
func (r *Run) Line() fabric.Line {
	return fabric.Line{Up: r.Rate("uplink"), Down: r.Rate("downlink"), Jitter: r.Duration("jitter"), Loss: r.Share("loss")}
}

// Populate adds the run's peers, spread over the regions.
func (r *Run) Populate() error {
	for range r.Peers {
		if _, err := r.Add(); err != nil {
			return err
		}
	}
	return nil
}

// Add adds one peer, in the next region.
func (r *Run) Add() (*sim.Peer, error) {
	o := sim.PeerOptions{Line: r.Line(), Region: r.added % r.regions}
	if _, known := r.values[connsParam.Name]; known && !r.foreign {
		o.Conns = r.Int(connsParam.Name)
	}
	if err := r.Check(); err != nil {
		return nil, err
	}
	r.added++
	return r.Net.Add(o)
}

// Start starts peers with the run's client.
func (r *Run) Start(ctx context.Context, peers []*sim.Peer) error {
	return sim.Each(ctx, peers, r.start)
}

// startOver spreads the peers' starts over the time ramp. Otherwise thousands of peers would have all their dials in
// progress at once.
func (r *Run) startOver(ctx context.Context, ramp time.Duration, peers []*sim.Peer) error {
	return sim.Each(ctx, peers, func(ctx context.Context, p *sim.Peer) error {
		time.Sleep(ramp * time.Duration(p.Number()) / time.Duration(r.Peers))
		return r.start(ctx, p)
	})
}

// Nearest returns the name that was probably meant.
func Nearest(name string, names []string) string {
	nearest, _ := suggest.Nearest(name, names)
	return nearest
}
