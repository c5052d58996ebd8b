package scenario

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// churn: peers come and go while others add and fetch.
var churn = Scenario{
	Name: "churn", Doc: "peers stop, crash and return while all provide and find", Peers: 60,
	TimeMax: 4 * time.Hour, Daemons: AnyDaemons,
	Params: []Param{
		{"minutes", "10", "duration of the churn"},
		{"leave", "0.05", "fraction of peers that leave per minute; half of them crash, and a quarter lose their disk"},
		{"away", "2m", "downtime of a peer"},
		{"size", "20000", "size of an added file, bytes"},
	},
	Run: runChurn,
}

func runChurn(ctx context.Context, r *Run) error {
	minutes, leave, away, size := r.Int("minutes"), r.Share("leave"), r.Duration("away"), r.Int("size")
	peers, err := r.startNetwork(ctx, fewConnections)
	if err != nil {
		return err
	}

	c := &churning{r: r, held: make(map[*sim.Peer][]content)}
	sampling, stop := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	tasks.Go(func() { r.sample(sampling, 10*time.Second) })
	defer tasks.Wait()
	defer stop()

	// Each minute, some peers leave and are scheduled to return, and five files are added and fetched.
	var back sync.WaitGroup
	defer back.Wait()
	for range minutes {
		began := time.Now()
		for _, i := range r.Net.Rand().Perm(len(peers))[:int(leave*float64(len(peers))+0.5)] {
			p, way := peers[i], r.Net.Rand().IntN(4)
			if !p.Runs() {
				continue
			}
			if err := errors.Join(isFair(p, peers), c.leave(p, way)); err != nil { // check now, as leaving erases its scores
				return err
			}
			back.Go(func() {
				time.Sleep(away)
				if err := r.start(ctx, p); err != nil {
					c.note(err)
				}
			})
		}
		for range 5 {
			if err := c.addAndFetch(ctx, size); err != nil {
				return err
			}
		}
		time.Sleep(time.Minute - min(time.Minute, time.Since(began)))
	}

	back.Wait()
	r.Logf("%d fetches completed, %d were refused", c.came, c.refused)
	if c.err == nil && c.came < 4*c.refused {
		c.note(fmt.Errorf("churn: %d of %d fetches were refused", c.refused, c.came+c.refused))
	}
	c.note(r.fair(peers, peers))
	return c.err
}

// churning records which peer holds which content.
type churning struct {
	r             *Run
	came, refused int

	mu   sync.Mutex // guards the following
	err  error
	held map[*sim.Peer][]content
}

func (c *churning) note(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.err = err
	}
}

// leave removes a peer: by a clean stop, by a crash, or by a crash that loses its disk.
func (c *churning) leave(p *sim.Peer, way int) error {
	switch way {
	case 0, 1:
		return p.Stop()
	case 2:
		return p.Crash(false)
	default:
		delete(c.held, p)
		return p.Crash(true)
	}
}

// addAndFetch has a random peer add a file, and another fetch a random file of any running peer.
func (c *churning) addAndFetch(ctx context.Context, size int) error {
	up := c.r.Net.Up()
	rng := c.r.Net.Rand()
	owner := up[rng.IntN(len(up))]
	added, err := c.r.add(ctx, owner, size)
	if err != nil {
		return err
	}
	c.held[owner] = append(c.held[owner], added)
	time.Sleep(5 * time.Second)
	var of []content
	for _, p := range c.r.Net.Up() {
		of = append(of, c.held[p]...)
	}
	if len(of) == 0 {
		return nil
	}
	up = c.r.Net.Up()
	came, err := c.r.answered(ctx, up[rng.IntN(len(up))], of[rng.IntN(len(of))], 2*time.Minute)
	if came {
		c.came++
	} else if err == nil {
		c.refused++
	}
	return err
}
