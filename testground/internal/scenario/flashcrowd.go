package scenario

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// flashCrowd: one peer has a file, and all others fetch it at the same time.
var flashCrowd = Scenario{
	Name: "flash-crowd", Doc: "all peers fetch one seed's file at once", Peers: 17,
	TimeMax: 2 * time.Hour, Clients: sharers, Daemons: AnyDaemons,
	Params: []Param{
		{"size", "8388608", "file size, bytes"},
		{"chunk", "0", "block size, bytes; 0 is the client's default"},
		{"degree", "8", "minimum connections per peer"},
		{"way", "read", "fetch order: pin (any order) or read (sequential)"},
		{"from", "", "the seed's software; empty uses client"},
		{"other", "", "software of every second downloader; empty uses client"},
		{"limit", "0", "each node's own upload limit, such as 4mbit; 0 is unlimited"},
		{"queue", "0s", "length of a FIFO queue before each uplink; needs -net quic"},
		{"multipath", "true", "false: nodes and daemons keep to cubic on lossy paths"},
		rttParam, wireParam,
	},
	Run: runFlashCrowd,
}

func runFlashCrowd(ctx context.Context, r *Run) error {
	size, chunk, degree := r.Int("size"), r.Int("chunk"), r.Int("degree")
	if err := r.populateAt(r.Duration("rtt")); err != nil {
		return err
	}
	r.speak()

	peers := r.Net.Peers()
	multipath := parseAs(r, "multipath", "true or false", strconv.ParseBool)
	for _, p := range peers {
		p.SetNoMultipath(!multipath)
	}
	from, other := r.clientOf("from"), r.clientOf("other")
	start := func(ctx context.Context, p *sim.Peer) error {
		switch {
		case p.Number() == 0:
			return r.startAs(ctx, p, from)
		case p.Number()%2 == 0:
			return r.startAs(ctx, p, other)
		}
		return r.start(ctx, p)
	}
	if r.Check() != nil {
		return r.Check()
	}
	if err := r.connectedBy(ctx, peers, degree, start); err != nil {
		return err
	}
	up, err := r.limitUploads(peers)
	if err != nil {
		return err
	}

	seed, crowd := peers[0], peers[1:]
	c, err := r.addChunks(ctx, seed, size, chunk)
	if err != nil {
		return err
	}
	time.Sleep(settleTime) // until its provider record is published
	r.Logf("%d peers want %d bytes", len(crowd), size)

	// Costs and queues are measured from here, so that they exclude the setup.
	costs := r.sharing(seed, size)
	stop, err := r.watchQueues(peers)
	if err != nil {
		return err
	}
	began := time.Now()
	err = sim.Each(ctx, crowd, func(ctx context.Context, p *sim.Peer) error {
		if p.Number()%2 == 0 && r.Text("other") != "" {
			return r.download(ctx, p, c, "other_completion_time_s")
		}
		return r.download(ctx, p, c, "completion_time_s")
	})
	stop()
	if err != nil {
		return err
	}

	took := time.Since(began)
	costs.drain()
	costs.measure()
	if bound := crowdBound(size, len(crowd), up, r.Rate("downlink")); bound > 0 {
		r.Measure.AddBound(measure.Bound{Series: "completion_time_s", Label: "bandwidth bound", Value: bound})
		r.Measure.Add("times_the_bound", r.Net.Age(), -1, took.Seconds()/bound)
		r.Logf("the last after %v, %.2f times the bound of %.1f s", took.Round(time.Millisecond), took.Seconds()/bound, bound)
	}
	return r.Check()
}

// limitUploads gives the peers the run's upload limit, and returns the bits per second that each
// can then send; 0 is unlimited.
func (r *Run) limitUploads(peers []*sim.Peer) (int, error) {
	up, limit := r.Rate("uplink"), r.Rate("limit")
	if limit == 0 {
		return up, nil
	}
	for _, p := range peers {
		if p.Node() == nil {
			return 0, errors.New("limit uploads: only simulated p2pnode peers take a limit")
		}
		if err := p.Node().SetLimits(node.Limits{UpBytesPerSec: int64(limit / 8)}); err != nil {
			return 0, err
		}
	}
	if up == 0 {
		return limit, nil
	}
	return min(up, limit), nil
}

// crowdBound returns the shortest time that the links allow, in seconds. The seed must send the file once, all uplinks
// together must send it to every peer, and each downlink must receive it.
func crowdBound(size, crowd, up, down int) float64 {
	bits := float64(size) * 8
	bound := 0.0
	if up > 0 {
		bound = max(bits/float64(up), float64(crowd)*bits/float64((crowd+1)*up))
	}
	if down > 0 {
		bound = max(bound, bits/float64(down))
	}
	return bound
}

// sharing measures the traffic that the transfer of a file causes.
type sharing struct {
	r         *Run
	seed      *sim.Peer
	size      int
	seedBytes int64 // sent over the seed's line before the transfer
	before    measure.Bytes
}

func (r *Run) sharing(seed *sim.Peer, size int) sharing {
	return sharing{r, seed, size, seed.NIC().Traffic().BytesOut, r.sent(isExchange)}
}

// drain waits for blocks that are still in flight. They count as cost even if no peer wants them any more.
func (s sharing) drain() {
	last, _ := s.received()
	for began := time.Now(); time.Since(began) < drainTimeMax; {
		time.Sleep(drainTime)
		now, _ := s.received()
		if now == last {
			return
		}
		last = now
	}
}

// received sums the bytes that all peers have received, and the duplicates among them.
func (s sharing) received() (all, again int64) {
	for _, p := range s.r.Net.Peers() {
		a, b := running[sharer](p).Received()
		all, again = all+a, again+b
	}
	return all, again
}

// measure records the costs since s was created.
func (s sharing) measure() {
	r, at, peers := s.r, s.r.Net.Age(), len(s.r.Net.Peers())
	note := func(name string, value float64) { r.Measure.Add(name, at, -1, value) }
	in, twice := s.received()
	now := r.sent(isExchange)
	note("duplicate_share", float64(twice)/float64(max(in, 1)))
	if sent := s.seed.NIC().Traffic().BytesOut - s.seedBytes; sent > 0 { // zero if its traffic is not counted
		note("seed_copies", float64(sent)/float64(max(s.size, 1)))
	}
	if now.Writes == s.before.Writes {
		return // this run does not count traffic
	}
	r.Logf("%d bytes sent, %d of them delivered blocks, %d of these duplicates", now.Out-s.before.Out, in, twice)
	note("control_bytes_per_peer", float64(now.Out-s.before.Out-in)/float64(peers))
	note("messages_per_peer", float64(now.Writes-s.before.Writes)/float64(peers))
}

const (
	settleTime = 15 * time.Second // for tables to form and records to be sent
	// drainTime is how long no block must arrive for the network to count as drained.
	drainTime    = 10 * time.Second
	drainTimeMax = 10 * time.Minute
)

// The connections that each peer opens at the start of a scenario that has no parameter for them.
const (
	fewConnections  = 4
	moreConnections = 6
)

// startNetwork adds the run's peers, starts them and connects each to degree others.
func (r *Run) startNetwork(ctx context.Context, degree int) ([]*sim.Peer, error) {
	if err := r.Populate(); err != nil {
		return nil, err
	}
	return r.Net.Peers(), r.connectedBy(ctx, r.Net.Peers(), degree, r.start)
}

// connectedBy starts peers with full routing tables, connects each to some others, and lets them settle.
func (r *Run) connectedBy(ctx context.Context, peers []*sim.Peer, degree int, start func(context.Context, *sim.Peer) error) error {
	r.Net.Warm(peers)
	if err := sim.Each(ctx, peers, start); err != nil {
		return err
	}
	if err := r.Net.Connect(ctx, r.Net.Regular(peers, degree)); err != nil {
		return err
	}
	time.Sleep(settleTime)
	return nil
}
