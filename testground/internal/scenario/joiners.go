package scenario

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// joiners: peers arrive one by one, fetch a seed's file, and leave.
var joiners = Scenario{
	Name: "joiners", Doc: "peers join one by one, fetch a file and leave", Peers: 17,
	TimeMax: 2 * time.Hour,
	Params: []Param{
		{"size", "8388608", "file size, bytes"},
		{"chunk", "262144", "block size, bytes"},
		{"every", "3s", "time between two joiners"},
		{"weak", "0.25", "uplink of every second joiner, as a fraction of the others'"},
		{"degree", "8", "maximum peers that a joiner connects to"},
		{"way", "pin", "fetch order: pin (any order) or read (sequential)"},
		rttParam,
	},
	Run: runJoiners,
}

func runJoiners(ctx context.Context, r *Run) error {
	size, every, weak, degree := r.Int("size"), r.Duration("every"), r.Share("weak"), r.Int("degree")
	if err := r.populateAt(r.Duration("rtt")); err != nil {
		return err
	}

	line, peers := r.Line(), r.Net.Peers()
	seed := peers[0]
	r.Net.Warm(peers)
	if err := r.start(ctx, seed); err != nil {
		return err
	}
	c, err := r.addChunks(ctx, seed, size, r.Int("chunk"))
	if err != nil {
		return err
	}
	time.Sleep(settleTime)

	j := joining{r: r, here: []*sim.Peer{seed}}
	err = sim.Each(ctx, peers[1:], func(ctx context.Context, p *sim.Peer) error {
		time.Sleep(every * time.Duration(p.Number()-1))
		mine := line
		if p.Number()%2 == 0 {
			mine.Up = int(weak * float64(line.Up))
			p.SetLine(mine)
		}
		return j.stay(ctx, p, c, mine, degree)
	})
	if err != nil {
		return err
	}

	// The fair shares depend on when the other peers came and left, so they are computed afterwards.
	if line.Up > 0 {
		for _, s := range j.stays {
			share := s.share(j.stays, line.Up, size).Seconds()
			r.Measure.Add("times_its_share", s.until, s.number, (s.until-s.since).Seconds()/share)
		}
		r.Measure.AddBound(measure.Bound{Series: "times_its_share", Label: "its fair share of the uplinks", Value: 1})
	}
	return r.Check()
}

// joining tracks the peers that are present.
type joining struct {
	r *Run

	mu    sync.Mutex // guards the following
	here  []*sim.Peer
	stays []stay
}

// stay records when a peer was present, in simulated time.
type stay struct {
	number       int
	line         fabric.Line
	since, until time.Duration
}

// stay has a peer come, fetch, and leave.
func (j *joining) stay(ctx context.Context, p *sim.Peer, c content, line fabric.Line, degree int) error {
	r := j.r
	if err := r.start(ctx, p); err != nil {
		return err
	}
	for _, o := range j.meet(p, degree) {
		if err := p.Connect(ctx, o); err != nil && o.Runs() { // it may be leaving
			return err
		}
	}
	since := r.Net.Age()
	if err := r.download(ctx, p, c, "completion_time_s"); err != nil {
		return err
	}
	j.leave(p, stay{p.Number(), line, since, r.Net.Age()})
	return p.Stop()
}

// meet picks random peers among those present, always including the seed, and then adds p to them.
func (j *joining) meet(p *sim.Peer, degree int) (list []*sim.Peer) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, i := range j.r.Net.Rand().Perm(len(j.here)) {
		if len(list) < degree || i == 0 {
			list = append(list, j.here[i])
		}
	}
	j.here = append(j.here, p)
	return list
}

func (j *joining) leave(p *sim.Peer, s stay) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.here = without(j.here, p)
	j.stays = append(j.stays, s)
}

// share returns how long the peer would need if, at each moment, the uplinks of all present peers were divided equally
// among the downloaders. It gets nothing from its own uplink, and no more than its downlink carries. The seed's uplink
// is up bits/s.
//
// This is a fluid model, not a strict bound: a peer may be faster at the cost of others, and the model ignores that a
// block must be complete before it is forwarded.
func (s stay) share(all []stay, up, size int) time.Duration {
	left, at := float64(size)*8, s.since
	for {
		fetching, others := 1, float64(up)
		next := time.Duration(math.MaxInt64) // the next arrival or departure
		for _, o := range all {
			if o.number != s.number && o.since <= at && at < o.until {
				fetching++
				others += float64(o.line.Up)
			}
			for _, change := range []time.Duration{o.since, o.until} {
				if change > at {
					next = min(next, change)
				}
			}
		}
		rate := min(others, (others+float64(s.line.Up))/float64(fetching))
		if s.line.Down > 0 {
			rate = min(rate, float64(s.line.Down))
		}
		if need := time.Duration(left / rate * float64(time.Second)); need <= next-at {
			return at + need - s.since
		}
		left -= rate * (next - at).Seconds()
		at = next
	}
}
