// Package machine has the scenarios of -floor machine, the fast level of the simulation: thousands of
// the exchange's state machines on an exchangetest.Network. Package scenario has those of complete nodes.
package machine

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// Scenario is a script for a network, with its checks.
type Scenario struct {
	Name   string
	Doc    string // one line
	Peers  int    // the default number
	Params []Param
	// TimeMax ends a run that does not end itself, in virtual time.
	TimeMax time.Duration
	Play    func(*Run) error
}

// Scenarios lists the scenarios of -floor machine. One that has the name of a scenario of complete nodes has the same
// script.
func Scenarios() []Scenario {
	return []Scenario{churn, flashCrowd, freeRide, manyWants, partition, slow}
}

// Find returns the scenario of that name, and whether this floor has it.
func Find(name string) (s Scenario, found bool) {
	for _, s := range Scenarios() {
		if s.Name == name {
			return s, true
		}
	}
	return Scenario{}, false
}

// Result is the outcome of a run. The same seed, peers and parameters give the same result.
type Result struct {
	Time     time.Duration // virtual
	Tally    exchangetest.Tally
	Trace    string // SHA-256 of all decisions
	Measures []measure.Summary
}

// RunOptions configure a run. Peers and parameters that are not given have the scenario's defaults.
type RunOptions struct {
	Seed   uint64
	Peers  int
	Params map[string]string
	// TimeMax ends the run, in virtual time. Default the scenario's.
	TimeMax time.Duration
	// Follow, if not nil, receives each measurement as it is made.
	Follow measure.Follower
	// Tick, if set, is told about once a virtual second how many peers are up.
	Tick func(at time.Duration, up int)
}

// Run plays the scenario. The Result holds whatever was measured, even if there is an error.
func (s Scenario) Run(o RunOptions) (Result, error) {
	if o.Peers == 0 {
		o.Peers = s.Peers
	}
	if o.Peers < 2 {
		return Result{}, fmt.Errorf("run %s: %d peers; want at least 2", s.Name, o.Peers)
	}
	values, err := s.Values(o.Params)
	if err != nil {
		return Result{}, err
	}
	w := exchangetest.New(o.Seed)
	w.Latency, w.SearchTime, w.CheckEvery, w.Trace = ring, searchTime, checkEvery, sha256.New()
	r := &Run{Net: w, Peers: o.Peers, Measure: measure.New(), values: values, max: cmp.Or(o.TimeMax, s.TimeMax), tick: o.Tick}
	if o.Follow != nil {
		r.Measure.Follow(o.Follow)
	}
	err = s.Play(r)
	if r.err != nil {
		return Result{}, r.err // a malformed parameter makes all other results meaningless
	}
	if err == nil {
		err = cmp.Or(r.finish(), r.Measure.Err())
	}
	if err != nil {
		err = fmt.Errorf("%s, %d peers, seed %d: %w", s.Name, o.Peers, o.Seed, err)
	}
	return Result{Time: w.Elapsed(), Tally: w.Tally, Trace: hex.EncodeToString(w.Trace.Sum(nil)), Measures: r.Measure.Summaries()}, err
}

// OverError means that a run has exceeded its time limit.
type OverError struct{ Max time.Duration }

func (e *OverError) Error() string {
	return fmt.Sprintf("it has not ended after %v of simulated time", e.Max)
}

// Run is one run of a scenario.
type Run struct {
	Net     *exchangetest.Network
	Peers   int
	Measure *measure.Recorder

	values map[string]string
	err    error // of a parameter that was read
	max    time.Duration
	tick   func(time.Duration, int)
	ticked time.Duration
	edges  [][2]*exchangetest.Node // the initial connections, for reconnect
}

const (
	searchTime = 800 * time.Millisecond
	checkEvery = 256 // steps of a peer; invariants are slow to check
	regions    = 8
	// lossMax is the most loss that is modelled: exchangetest delivers any packet at its ninth attempt.
	lossMax = 0.5
	// settleTime is how long the network may take to fall silent.
	settleTime = 15 * time.Minute
	// Budgets of steps, beyond which the machines of either protocol count as spinning: for each answered block, for
	// each peer that came or went, and for each second that a peer waits. Most steps are those of searching wants, each
	// of which wakes ten times a second.
	stepsPerBlockMax   = 40
	stepsPerMeetingMax = 12
	stepsPerSecondMax  = 64
	// A slice is requested, written, taken, acknowledged, and announced to some neighbours. Each frame costs two steps.
	stepsPerSliceMax = 16
)

// finish lets the network fall silent, and checks that the machines did no more than was needed.
func (r *Run) finish() error {
	if err := r.Net.Settle(settleTime); err != nil {
		return err
	}
	t, at := r.Net.Tally, r.Net.Elapsed()
	blocks := t.Delivered + t.Failed + t.Duplicates
	most := stepsPerBlockMax*blocks + stepsPerMeetingMax*t.Meetings + int64(stepsPerSecondMax*t.Waited.Seconds())
	most += stepsPerSliceMax * t.Slices
	r.Measure.Add("steps_per_block", at, -1, float64(t.Steps)/float64(max(blocks, 1)))
	r.Measure.Add("duplicate_share", at, -1, float64(t.DupBytes)/float64(max(t.BytesIn, 1)))
	if t.Steps > most {
		return fmt.Errorf("busy: %d steps for %d blocks, %d meetings and %v of waiting; want at most %d", t.Steps, blocks, t.Meetings, t.Waited, most)
	}
	return nil
}

// pass lets time pass until done, for at most d, and reports whether done ended it.
func (r *Run) pass(d time.Duration, done func() bool) (bool, error) {
	w := r.Net
	left := r.max - w.Elapsed()
	ended := w.Run(min(d, left), func() bool {
		if r.tick != nil && w.Elapsed()-r.ticked >= time.Second {
			r.ticked = w.Elapsed()
			r.tick(r.ticked, len(r.running()))
		}
		return done()
	})
	if !ended && w.Err() == nil && d > left {
		return false, &OverError{r.max}
	}
	return ended, w.Err()
}

// until lets time pass until done, and fails if that takes more than d.
func (r *Run) until(what string, d time.Duration, done func() bool) error {
	ended, err := r.pass(d, done)
	if err == nil && !ended {
		return fmt.Errorf("%s: not after %v", what, d)
	}
	return err
}

func (r *Run) wait(d time.Duration) error {
	_, err := r.pass(d, func() bool { return false })
	return err
}

func (r *Run) running() []*exchangetest.Node {
	return slices.DeleteFunc(slices.Clone(r.Net.Nodes), func(p *exchangetest.Node) bool { return !p.Running() })
}

// ring is the latency: regions lie on a ring, 25 ms apart, and each pair of peers has up to 20 ms of its own.
func ring(from, to *exchangetest.Node) time.Duration {
	a, b := min(from.Number, to.Number), max(from.Number, to.Number)
	steps := min((b-a)%regions, regions-(b-a)%regions)
	own := rand.NewPCG(uint64(a), uint64(b)).Uint64() % 20_000
	return 5*time.Millisecond + time.Duration(steps)*25*time.Millisecond + time.Duration(own)*time.Microsecond
}

// setUplink gives a peer an uplink in bytes/s. A connection's turn on it lasts about 10 ms.
func setUplink(p *exchangetest.Node, rate float64) {
	const packet, most = 1400, 64 << 10 // bytes
	p.Up, p.PieceSize = rate, most
	if rate > 0 {
		p.PieceSize = int(min(max(rate/100, packet), most))
	}
}

// populate adds the peers, with clocks that are as wrong as the parameters allow.
func (r *Run) populate() []*exchangetest.Node {
	w, skew, drift, up := r.Net, r.duration("skew"), int64(r.int("drift")), r.rate("uplink")
	o := exchangetest.Options{
		Line:      exchangetest.Line{Down: r.rate("downlink"), Jitter: r.duration("jitter"), Loss: r.share("loss"), Drop: r.share("drop")},
		Protocols: choice(r, "protocol", map[string]exchangetest.Protocols{"swarm": exchangetest.Both, "bitswap": exchangetest.BitswapOnly}),
		Search:    true,
	}
	if o.Loss > lossMax && r.err == nil {
		o.Loss, r.err = 0, fmt.Errorf("parameter loss: -floor machine models at most %v; use complete nodes", lossMax)
	}
	if o.Jitter > fabric.DelayMax {
		o.Jitter, r.err = 0, fmt.Errorf("parameter jitter: %v is more than %v", o.Jitter, fabric.DelayMax)
	}
	if drift >= 1e6 {
		drift, r.err = 0, errors.New("parameter drift: a clock would stand still; want less than 1000000")
	}
	for range r.Peers {
		if skew > 0 {
			o.Clock.Offset = time.Duration(w.Rand.Uint64N(2*uint64(skew))) - skew
		}
		if drift > 0 {
			o.Clock.Drift = w.Rand.Int64N(2*drift) - drift
		}
		setUplink(w.Add(o), up)
	}
	return w.Nodes
}

// connect connects each peer to degree others, at least, and lets them settle.
func (r *Run) connect(degree int) error {
	w := r.Net
	n := len(w.Nodes)
	for i, p := range w.Nodes {
		for k := range (degree + 1) / 2 {
			o := w.Nodes[(i+1)%n] // a ring keeps the graph connected
			if k > 0 {
				o = w.Nodes[w.Rand.IntN(n)]
			}
			if o != p && w.Connect(p, o) {
				r.edges = append(r.edges, [2]*exchangetest.Node{p, o})
			}
		}
	}
	return r.wait(time.Second)
}

// reconnect restores a peer's initial connections to the peers that are running.
func (r *Run) reconnect(p *exchangetest.Node) {
	for _, e := range r.edges {
		if e[0] == p || e[1] == p {
			r.Net.Connect(e[0], e[1])
		}
	}
}

// measured notes how long a fetch took.
func (r *Run) measured(series string, p *exchangetest.Node, f *exchangetest.Fetch) {
	r.Measure.Add(series, r.Net.Elapsed(), p.Number, f.Took.Seconds())
}
