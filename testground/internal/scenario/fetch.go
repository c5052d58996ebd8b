package scenario

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// fetchDAG: one peer fetches content that all others have.
var fetchDAG = Scenario{
	Name: "fetch", Doc: "one peer fetches content that all others have", Peers: 2,
	TimeMax: time.Hour, Clients: sharers,
	Params: []Param{
		{"shape", "file", "the content: file, small (a directory of many files) or chain (nested directories)"},
		{"size", "16777216", "total size of the content, bytes"},
		{"chunk", "262144", "block size, bytes"},
		{"count", "1000", "number of small files, or of nested directories"},
		{"way", "pin", "fetch order: pin (any order) or read (sequential)"},
		{"uplinks", "", "the providers' uplinks, such as 50mbit,25mbit; empty uses uplink"},
		{"from", "", "the providers' software; empty uses client"},
		{"idle", "0", "connected peers without content"},
		rttParam, wireParam, connsParam,
	},
	Run: runFetch,
}

// rttParam makes all peers equally distant.
var rttParam = Param{"rtt", "0s", "round-trip time between any two peers; 0 uses the regions' latencies"}

// keeper is a sharer that can store any DAG.
type keeper interface {
	// Keep stores the blocks of a DAG.
	Keep(ctx context.Context, root cid.Cid, blocks []block.Block) error
	// Pin fetches a whole DAG, and returns when it is stored.
	Pin(ctx context.Context, root cid.Cid) error
}

func runFetch(ctx context.Context, r *Run) error {
	f, err := r.cast()
	if err != nil {
		return err
	}
	root, blocks, size, err := r.shape(ctx)
	if err != nil {
		return err
	}
	if err := f.begin(ctx, r, root, blocks); err != nil {
		return err
	}

	costs := r.sharing(f.holders[0], size)
	asked := r.asked()
	began := time.Now()
	if err := r.get(ctx, f.reader, root); err != nil {
		return fmt.Errorf("%s fetches %s: %w", f.reader, root, err)
	}
	took := time.Since(began).Seconds()

	note := func(series string, value float64) { r.Measure.Add(series, r.Net.Age(), f.reader.Number(), value) }
	note("fetch_time_s", took)
	costs.drain()
	costs.measure()
	asked = r.asked() - asked
	if asked > 0 { // zero if the run counts no wants
		note("wants_per_block", float64(asked)/float64(len(blocks)))
		r.Measure.AddBound(measure.Bound{Series: "wants_per_block", Label: "one", Value: 1})
	}

	rtt := r.Duration("rtt").Seconds()
	if levels := float64(len(blocks)); r.Text("shape") == "chain" && rtt > 0 {
		note("round_trips_per_level", took/rtt/levels)
		r.Measure.AddBound(measure.Bound{Series: "round_trips_per_level", Label: "one", Value: 1})
	}

	// The best possible time is one round trip plus the transfer at the bottleneck: the providers' combined uplinks, or
	// the reader's downlink.
	sum := f.uplink
	if down := r.Line().Down; down > 0 && (sum == 0 || down < sum) {
		sum = down
	}
	if sum > 0 {
		bound := rtt + float64(size)*8/float64(sum)
		r.Measure.AddBound(measure.Bound{Series: "fetch_time_s", Label: "bandwidth bound", Value: bound})
		r.Measure.Add("times_the_bound", r.Net.Age(), -1, took/bound)
		r.Logf("%d blocks of %d bytes after %.3f s, %.2f times the bound", len(blocks), size, took, took/bound)
	}
	return r.Check()
}

// fetching holds the roles of the peers in a fetch.
type fetching struct {
	holders, idle []*sim.Peer
	reader        *sim.Peer
	uplink        int // of all holders, in bits/s
	from          string
}

// cast creates the peers and assigns their roles: first the providers, then the reader, then the idle peers.
func (r *Run) cast() (f fetching, err error) {
	ups, err := r.uplinks()
	if err != nil {
		return f, err
	}
	if err := r.populateAt(r.Duration("rtt")); err != nil {
		return f, err
	}
	r.speak()

	idle, peers := r.Int("idle"), r.Net.Peers()
	f.from = r.clientOf("from")
	if err := r.Check(); err != nil {
		return f, err
	}
	if idle < 0 || len(peers)-idle < 2 {
		return f, fmt.Errorf("parameter idle: %d of %d peers, which must include a provider and a fetcher", idle, len(peers))
	}

	last := len(peers) - idle - 1
	f.holders, f.reader, f.idle = peers[:last], peers[last], peers[last+1:]
	if len(ups) > 0 && len(ups) != len(f.holders) {
		return f, fmt.Errorf("parameter uplinks: %d, for %d providers", len(ups), len(f.holders))
	}

	for i, p := range f.holders {
		line := r.Line()
		if len(ups) > 0 {
			line.Up = ups[i]
			p.SetLine(line)
		}
		f.uplink += line.Up
	}
	return f, nil
}

// begin starts the peers, gives the DAG to the providers, and connects the reader to all others.
func (f fetching) begin(ctx context.Context, r *Run, root cid.Cid, blocks []block.Block) error {
	r.Net.Warm(r.Net.Peers())
	err := sim.Each(ctx, r.Net.Peers(), func(ctx context.Context, p *sim.Peer) error {
		if slices.Contains(f.holders, p) {
			return r.startAs(ctx, p, f.from)
		}
		return r.start(ctx, p)
	})
	if err != nil {
		return err
	}
	for _, p := range f.holders {
		if err := running[keeper](p).Keep(ctx, root, blocks); err != nil {
			return err
		}
	}
	others := append(slices.Clone(f.holders), f.idle...)
	if len(f.idle) > 0 { // so that the providers are not the first to be connected
		r.Net.Rand().Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	}
	for _, p := range others {
		if err := r.Net.Connect(ctx, []sim.Pair{{A: f.reader, B: p}}); err != nil {
			return err
		}
	}
	time.Sleep(settleTime)
	r.Measure.Add("reader_connections", r.Net.Age(), f.reader.Number(), float64(len(f.reader.Connected())))
	return nil
}

// get fetches a DAG as the parameter way says.
func (r *Run) get(ctx context.Context, p *sim.Peer, root cid.Cid) error {
	switch r.Text("way") {
	case "pin":
		return running[keeper](p).Pin(ctx, root)
	case "read":
		_, err := readAll(ctx, p, root)
		return err
	}
	return fmt.Errorf("parameter way: %q, want pin or read", r.Text("way"))
}

// readAll has a peer read a file in order, and returns the bytes that arrived.
func readAll(ctx context.Context, p *sim.Peer, root cid.Cid) (int64, error) {
	f, err := running[sharer](p).Open(ctx, root)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return io.Copy(io.Discard, f)
}

// uplinks parses the parameter uplinks.
func (r *Run) uplinks() (ups []int, err error) {
	text := r.Text("uplinks")
	if text == "" {
		return nil, nil
	}
	for _, s := range strings.Split(text, ",") {
		up, err := ParseRate(s)
		if err != nil {
			return nil, fmt.Errorf("parameter uplinks: %w", err)
		}
		ups = append(ups, up)
	}
	return ups, nil
}

// populateAt creates the peers. If rtt is not 0, it is the round-trip time between any two.
func (r *Run) populateAt(rtt time.Duration) error {
	if rtt > 0 {
		r.Net.SetLatency(func(_, _ *sim.Peer) time.Duration { return rtt / 2 })
	}
	return r.Populate()
}

// shape builds the DAG to fetch, and returns its root, its blocks and their total size.
func (r *Run) shape(ctx context.Context) (root cid.Cid, blocks []block.Block, size int, err error) {
	store := blockstore.NewMem()
	profile := build.V1_2025
	profile.ChunkSize = r.Int("chunk")
	o := build.Options{Profile: profile}
	random := randomStream(r.Net.Rand().Uint64())

	total, count := r.Int("size"), r.Int("count")
	if err := r.Check(); err != nil {
		return root, nil, 0, err
	}
	if count < 1 || total < 1 {
		return root, nil, 0, fmt.Errorf("parameters size and count: %d and %d, want at least 1", total, count)
	}

	tree := build.NewTree(store, o)
	switch r.Text("shape") {
	case "file":
		l, err := build.File(ctx, store, io.LimitReader(random, int64(total)), o)
		if err != nil {
			return root, nil, 0, err
		}
		return blocksOf(ctx, store, l.Cid)
	case "small":
		for i := range count {
			each := io.LimitReader(random, int64(total/count))
			if _, err := tree.File(ctx, fmt.Sprintf("%d/%d", i/100, i), each, 0, time.Time{}); err != nil {
				return root, nil, 0, err
			}
		}
	case "chain":
		path := strings.Repeat("inside/", count-1) + "file"
		if _, err := tree.File(ctx, path, io.LimitReader(random, 1024), 0, time.Time{}); err != nil {
			return root, nil, 0, err
		}
	default:
		return root, nil, 0, fmt.Errorf("parameter shape: %q, want file, small or chain", r.Text("shape"))
	}

	l, err := tree.Finish(ctx, nil)
	if err != nil {
		return root, nil, 0, err
	}
	return blocksOf(ctx, store, l.Cid)
}

// blocksOf returns all blocks of a store, and their total size.
func blocksOf(ctx context.Context, store blockstore.Store, root cid.Cid) (_ cid.Cid, blocks []block.Block, size int, err error) {
	for c, err := range store.All(ctx) {
		if err != nil {
			return root, nil, 0, err
		}
		b, err := store.Get(ctx, c)
		if err != nil {
			return root, nil, 0, err
		}
		blocks = append(blocks, b)
		size += b.Size()
	}
	return root, blocks, size, nil
}
