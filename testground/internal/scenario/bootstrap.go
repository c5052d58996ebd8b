package scenario

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

const (
	bootstrappers = 3
	rampCold      = 30 * time.Second
	findTimeMax   = 30 * time.Second // of one find
	// provideTimeMax is how long the script waits for a provider record to be published.
	provideTimeMax = 30 * time.Second
)

// bootstrap: a network grows from three peers that all others know. Each peer provides a CID, and looks up those of
// others.
var bootstrap = Scenario{
	Name: "bootstrap", Doc: "a network grows from 3 peers; all peers provide and find", Peers: 100,
	TimeMax: time.Hour, Clients: finders, Daemons: AnyDaemons,
	Params: []Param{
		{"join", "auto", "cold: peers bootstrap from the first 3; warm: routing tables are preloaded; auto: cold up to 300 peers"},
		{"ramp", "auto", "period over which peers start; auto: 30s if cold, 0s if warm"},
		{"settle", "60s", "time between joining and the first lookup"},
		{"finds", "20", "lookups per peer"},
		{"turn", "0", "peers that provide or search at once; 0 is all"},
		connsParam, rttParam,
	},
	Run: runBootstrap,
}

func runBootstrap(ctx context.Context, r *Run) error {
	settle, finds, turn := r.Duration("settle"), r.Int("finds"), r.Int("turn")
	join := r.Text("join")
	warm := join == "warm" || (join == "auto" && r.Peers > 300)
	ramp := time.Duration(0)
	switch {
	case r.Text("ramp") != "auto":
		ramp = r.Duration("ramp")
	case !warm:
		ramp = rampCold
	}

	if err := r.populateAt(r.Duration("rtt")); err != nil {
		return err
	}
	peers := r.Net.Peers()
	if err := r.join(ctx, peers, warm, ramp); err != nil {
		return err
	}
	r.Logf("%d peers have joined", len(peers))
	time.Sleep(settle / 2)

	// Each peer provides one CID.
	before := r.sent(isDHT)
	provided := make([]cid.Cid, len(peers))
	err := inTurns(ctx, peers, turn, func(ctx context.Context, p *sim.Peer) (err error) {
		provided[p.Number()], err = r.provide(ctx, p)
		return err
	})
	if err != nil {
		return err
	}
	r.Logf("each peer provides a CID")
	r.perCall("provide", before, len(peers))

	time.Sleep(settle / 2)
	for _, p := range peers {
		r.Measure.Add("table_peers", r.Net.Age(), p.Number(), float64(running[finder](p).Table()))
		r.Measure.Add("connections", r.Net.Age(), p.Number(), float64(len(p.Connected())))
	}

	// Each peer looks up the CIDs of random other peers, and must find them all.
	targets := r.targets(len(peers), finds)
	before = r.sent(isDHT)
	err = inTurns(ctx, peers, turn, func(ctx context.Context, p *sim.Peer) error {
		for _, t := range targets[p.Number()] {
			if err := r.find(ctx, p, provided[t], peers[t]); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		r.perCall("find", before, finds*len(peers))
		r.Logf("%d finds, all answered", finds*len(peers))
	}
	return err
}

// inTurns calls do once for each peer, in batches of turn peers; 0 is all at once.
func inTurns(ctx context.Context, peers []*sim.Peer, turn int, do func(context.Context, *sim.Peer) error) error {
	if turn <= 0 {
		turn = len(peers)
	}
	for some := range slices.Chunk(peers, turn) {
		if err := sim.Each(ctx, some, do); err != nil {
			return err
		}
	}
	return nil
}

// targets draws, for each peer, the other peers whose CIDs it looks up.
func (r *Run) targets(peers, finds int) [][]int {
	targets := make([][]int, peers)
	for i := range targets {
		for range finds {
			t := r.Net.Rand().IntN(peers - 1)
			if t >= i {
				t++
			}
			targets[i] = append(targets[i], t)
		}
	}
	return targets
}

// perCall records the DHT's messages and bytes since before, divided by the number of calls. Its background traffic is
// included.
func (r *Run) perCall(call string, before measure.Bytes, calls int) {
	now, at, n := r.sent(isDHT), r.Net.Age(), float64(max(calls, 1))
	if now.Writes == before.Writes {
		return // this run does not count traffic
	}
	r.Measure.Add(call+"_messages", at, -1, float64(now.Writes-before.Writes)/n)
	r.Measure.Add(call+"_bytes", at, -1, float64(now.Out-before.Out)/n)
}

// provide has a peer provide a block of its own. A slow provide is no failure: it continues in the background, and
// later lookups show whether it worked.
func (r *Run) provide(ctx context.Context, p *sim.Peer) (cid.Cid, error) {
	ctx, cancel := context.WithTimeout(ctx, provideTimeMax)
	defer cancel()
	began := time.Now()
	text := binary.LittleEndian.AppendUint64([]byte("provided by "), uint64(p.Number()))
	c, err := running[finder](p).Provide(ctx, text)
	switch {
	case late(err) && c.Defined():
		r.Measure.Add("provided_late", r.Net.Age(), p.Number(), 1)
		return c, nil
	case err != nil:
		return cid.Undef, fmt.Errorf("%s provides: %w", p, err)
	}
	r.Measure.Add("provide_time_s", r.Net.Age(), p.Number(), time.Since(began).Seconds())
	return c, nil
}

// join starts peers over the time ramp. If warm is set they begin with settled routing tables; otherwise they bootstrap
// from the first three.
func (r *Run) join(ctx context.Context, peers []*sim.Peer, warm bool, ramp time.Duration) error {
	if warm {
		r.Net.Warm(peers)
		return r.startOver(ctx, ramp, peers)
	}
	first := peers[:min(bootstrappers, len(peers))]
	for _, p := range peers[1:] {
		p.SetBootstrap(first)
	}
	if err := r.Start(ctx, first); err != nil {
		return err
	}
	return r.startOver(ctx, ramp, peers[len(first):])
}

// find looks for the provider of c, and fails if it is not found in time.
func (r *Run) find(ctx context.Context, p *sim.Peer, c cid.Cid, owner *sim.Peer) error {
	ctx, cancel := context.WithTimeout(ctx, findTimeMax)
	defer cancel()
	began := time.Now()
	cause := errors.New("the lookup has ended")
	for info, err := range running[finder](p).FindProviders(ctx, c) {
		if err != nil {
			cause = err
			break
		}
		if info.ID == owner.ID() {
			r.Measure.Add("find_time_s", r.Net.Age(), p.Number(), time.Since(began).Seconds())
			return nil
		}
	}
	return fmt.Errorf("%s is not found as provider of %s after %v: %w", owner, c, time.Since(began), cause)
}
