package machine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
)

// churn: peers come and go, with clocks that are wrong, while others add and fetch.
var churn = Scenario{
	Name: "churn", Doc: "peers stop, crash and return while all add and fetch", Peers: 60,
	TimeMax: 4 * time.Hour,
	Params: append([]Param{
		{"minutes", "10", "duration of the churn"},
		{"leave", "0.2", "fraction of peers that leave per minute; half of them crash, and a quarter lose their disk"},
		{"away", "40s", "mean downtime of a peer"},
		{"adds", "12", "files added per minute, each fetched by three peers"},
		{"size", "2097152", "file size, bytes"},
		{"skew", "10m", "maximum clock skew"},
		{"drift", "2000", "maximum clock drift, parts per million"},
	}, contentParams[1:]...),
	Play: playChurn,
}

// churning records the fetches of a run, and their outcomes.
type churning struct {
	r             *Run
	fetches       []*exchangetest.Fetch
	came, refused int
	away          time.Duration
}

// playChurn schedules departures and adds minute by minute, and waits for all fetches to end. It fails if more than a
// fifth of the fetches of available files fail.
func playChurn(r *Run) error {
	c := &churning{r: r, away: r.duration("away")}
	leave, adds, size := r.share("leave"), r.int("adds"), r.int("size")
	r.populate()
	if err := r.connect(r.int("degree")); err != nil || r.err != nil {
		return err
	}
	w := r.Net
	for range r.int("minutes") {
		for range int(leave*float64(r.Peers) + 0.5) {
			w.After(c.moment(), c.leave)
		}
		for range adds {
			w.After(c.moment(), func() { c.add(size) })
		}
		if err := r.wait(time.Minute); err != nil {
			return err
		}
	}
	if err := r.until("all fetches to end", 30*time.Minute, c.over); err != nil {
		return err
	}
	at := w.Elapsed()
	r.Measure.Add("came", at, -1, float64(c.came))
	r.Measure.Add("refused", at, -1, float64(c.refused))
	if c.came < 4*c.refused {
		return fmt.Errorf("churn: %d of %d fetches of available files were refused", c.refused, c.came+c.refused)
	}
	return nil
}

// moment returns a random time within the next minute.
func (c *churning) moment() time.Duration {
	return time.Duration(c.r.Net.Rand.Int64N(int64(time.Minute)))
}

// leave removes a peer: by a clean stop, by a crash, or by a crash that loses its disk. The peer returns, perhaps
// before others have noticed, and reconnects to its neighbours.
func (c *churning) leave() {
	w := c.r.Net
	p, way := w.Nodes[w.Rand.IntN(len(w.Nodes))], w.Rand.IntN(4)
	if !p.Running() {
		return
	}
	if way < 2 {
		p.Stop()
	} else {
		p.Crash()
	}
	w.After(time.Duration(w.Rand.ExpFloat64()*float64(c.away)), func() {
		if way == 3 {
			clear(p.Store)
		}
		p.Start()
		c.r.reconnect(p)
	})
}

// add has one peer add a file, and three others fetch it.
func (c *churning) add(size int) {
	w := c.r.Net
	up := c.r.running()
	if len(up) == 0 {
		return
	}
	owner := up[w.Rand.IntN(len(up))]
	file, err := c.r.add(owner, size)
	if err != nil {
		c.r.err = cmp.Or(c.r.err, err)
		return
	}
	cids := file.Cids()
	for range 3 {
		p := up[w.Rand.IntN(len(up))]
		if p != owner {
			c.fetch(p, cids)
		}
	}
}

func (c *churning) fetch(p *exchangetest.Node, cids []cid.Cid) {
	f := p.Fetch(cids, 10*time.Minute, func(f *exchangetest.Fetch) {
		if f.OK() {
			c.came++
			c.r.measured("fetch_time_s", p, f)
			c.r.provide(p, cids[0])
			return
		}
		if c.isAvailable(cids) {
			c.refused++
		}
		c.r.measured("refusal_time_s", p, f)
	})
	c.fetches = append(c.fetches, f)
}

// isAvailable reports whether running peers have all the blocks. A file is lost with its owner's disk.
func (c *churning) isAvailable(cids []cid.Cid) bool {
	up := c.r.running()
	return !slices.ContainsFunc(cids, func(id cid.Cid) bool {
		return !slices.ContainsFunc(up, func(p *exchangetest.Node) bool { _, has := p.Store[id]; return has })
	})
}

// over reports whether all fetches have ended.
func (c *churning) over() bool {
	for len(c.fetches) > 0 && c.fetches[0].Over() {
		c.fetches = c.fetches[1:]
	}
	return len(c.fetches) == 0
}
