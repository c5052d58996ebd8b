package machine

import (
	"cmp"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// contentParams are those of scenarios in which a file is fetched.
var contentParams = []Param{
	{"size", "8388608", "file size, bytes"},
	{"block", "262144", "block size, bytes"},
	{"degree", "8", "minimum connections per peer"},
}

// flashCrowd: one peer has a file, all others, or some, want it at the same time.
var flashCrowd = Scenario{
	Name: "flash-crowd", Doc: "all peers fetch one seed's file at once", Peers: 64,
	TimeMax: 4 * time.Hour,
	Params: append([]Param{
		{"active", "0", "peers that fetch it; 0 is all"},
	}, contentParams...),
	Play: playFlashCrowd,
}

// playFlashCrowd has the crowd fetch the first peer's file. It records how many copies that seed sent, and the time
// taken as a multiple of the least that the links allow.
func playFlashCrowd(r *Run) error {
	size, active := r.int("size"), r.int("active")
	peers := r.populate()
	if err := r.connect(r.int("degree")); err != nil || r.err != nil {
		return err
	}
	c, err := r.add(peers[0], size)
	if err != nil {
		return err
	}
	crowd := peers[1:]
	if active > 0 && active < len(crowd) {
		crowd = crowd[:active]
	}
	began := r.Net.Elapsed()
	bound := crowdBound(size, r.rate("uplink"), r.rate("downlink"))
	within := 10*time.Minute + 20*bound
	if err := r.fetchAll(crowd, c, within, func(*exchangetest.Node) string { return "completion_time_s" }); err != nil {
		return err
	}
	took, at := r.Net.Elapsed()-began, r.Net.Elapsed()
	r.Measure.Add("seed_copies", at, -1, float64(peers[0].Sent)/float64(max(size, 1)))
	if bound > 0 {
		r.Measure.AddBound(measure.Bound{Series: "completion_time_s", Label: "bandwidth bound", Value: bound.Seconds()})
		r.Measure.Add("times_the_bound", at, -1, took.Seconds()/bound.Seconds())
	}
	return nil
}

// linkSize is the bytes that a leaf takes in the root of its file.
const linkSize = 50

// file makes a file with the parameter's block size.
func (r *Run) file(size int) (*exchangetest.File, error) {
	block := r.int("block")
	if r.err != nil || block < 16 || block > 2<<20 {
		return nil, fmt.Errorf("add content: blocks of %d bytes; want 16 to 2 MiB", block)
	}
	return r.Net.File(min(linkSize*(1+size/block), block), max(size, 1), block), nil
}

// add stores a new file at a peer, which provides its root.
func (r *Run) add(p *exchangetest.Node, size int) (*exchangetest.File, error) {
	f, err := r.file(size)
	if err == nil {
		p.KeepFile(f)
		r.provide(p, f.Root.Cid())
	}
	return f, err
}

func (r *Run) provide(p *exchangetest.Node, c cid.Cid) {
	r.Net.Providers[c] = append(r.Net.Providers[c], p)
}

// fetchAll has the peers fetch content at once, and waits until each has all of it. Each then provides it.
func (r *Run) fetchAll(peers []*exchangetest.Node, c *exchangetest.File, within time.Duration, series func(*exchangetest.Node) string) error {
	cids := c.Cids()
	left := len(peers)
	var bad error
	for _, p := range peers {
		p.Fetch(cids, within, func(f *exchangetest.Fetch) {
			left--
			if f.OK() {
				r.measured(series(p), p, f)
			} else if bad == nil {
				bad = fmt.Errorf("%s: of %d blocks, these failed: %v", p, len(cids), f.Failed)
			}
			r.provide(p, cids[0])
		})
	}
	err := r.until("fetch by all", within, func() bool { return left == 0 || bad != nil })
	return cmp.Or(bad, err)
}

// crowdBound returns the shortest time that the links allow: the seed must send the file once, and each peer receive
// it.
func crowdBound(size int, up, down float64) time.Duration {
	return max(exchangetest.Airtime(size, up), exchangetest.Airtime(size, down))
}
