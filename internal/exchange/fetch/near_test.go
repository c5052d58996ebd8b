package fetch_test

import (
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

const ms = time.Millisecond

// choice is a node and two seeds of a file. The far seed has a round trip of 20 ms.
type choice struct {
	*exchangetest.Network
	*exchangetest.File
	t              *testing.T
	get, near, far *exchangetest.Node
	pulls          int
	cancels        int // sent to the near seed
}

func newChoice(t *testing.T, leafSize int, longerTrip time.Duration) *choice {
	c := &choice{Network: exchangetest.New(1), t: t}
	c.OnError = func(err error) { t.Fatal(err) }
	c.File = c.Network.File(1000, min(40*leafSize, 1<<20), leafSize)
	c.get, c.far, c.near = c.Add(exchangetest.Options{}), c.Add(exchangetest.Options{}), c.Add(exchangetest.Options{})
	c.Latency = func(a, b *exchangetest.Node) time.Duration {
		if a == c.near || b == c.near {
			return 10*ms + longerTrip/2
		}
		return 10 * ms
	}
	c.near.KeepFile(c.File)
	c.far.KeepFile(c.File)
	c.get.Do = func(action any) {
		if a, ok := action.(swarm.Send); ok {
			for _, f := range a.Frames {
				switch f.(type) {
				case frame.Pull:
					c.pulls++
				case frame.Cancel:
					if a.Peer == c.near.ID {
						c.cancels++
					}
				}
			}
		}
		c.get.Carry(action)
	}
	c.Connect(c.get, c.far)
	return c
}

func (c *choice) connectNear() {
	c.Connect(c.get, c.near)
	e := c.get.Describe(c.near)
	e.Near = true
	c.get.Step(e)
}

// open begins a download that fetches only the leaves that are wanted. With a leecher they come in slices.
func (c *choice) open(hasLeecher bool) {
	dag := fetch.DAG{Session: 1, Root: c.Root.Cid(), Order: fetch.OnDemand}
	c.get.Keep(c.Root)
	c.get.Step(dag)
	if hasLeecher {
		leecher := c.Add(exchangetest.Options{})
		c.Connect(c.get, leecher)
		leecher.Step(dag)
	}
	c.Run(2*time.Second, nil)
}

func (c *choice) want(leaf int) {
	id := c.Leaves[leaf].Cid()
	c.get.Step(fetch.Want{Session: 1, Cids: []cid.Cid{id}})
	if !c.Run(time.Minute, func() bool { return c.get.Has(id) }) {
		c.t.Fatalf("leaf %d has not come", leaf)
	}
}

// hesitate makes the near seed wait before it serves.
func (c *choice) hesitate(d time.Duration) {
	c.near.Do = func(action any) {
		switch action.(type) {
		case swarm.Serve, swarm.ServeSlice:
			c.After(d, func() { c.near.Carry(action) })
		default:
			c.near.Carry(action)
		}
	}
}

// takeTurns has the far seed prove itself, and then wants leaves one by one from both.
func (c *choice) takeTurns(inSlices bool) {
	c.open(inSlices)
	last := len(c.Leaves) - 6
	for leaf := range last { // the estimate of a leaf's size needs many
		c.want(leaf)
	}
	c.connectNear()
	c.Run(2*time.Second, nil)
	c.far.Sent = 0
	for leaf := last; leaf < len(c.Leaves); leaf++ {
		c.want(leaf)
	}
	if inSlices != (c.pulls > 0) {
		c.t.Fatalf("%d pulls", c.pulls)
	}
}

// TestPrefersNear: a preference holds wherever sources are compared, and only within its margin.
func TestPrefersNear(t *testing.T) {
	const small, large = 4 << 10, 128 << 10
	for _, tt := range []struct {
		name string
		run  func(t *testing.T, slower time.Duration) *choice
	}{
		{"first block by CID", func(t *testing.T, slower time.Duration) *choice {
			c := newChoice(t, small, slower)
			c.connectNear()
			c.want(0)
			return c
		}},
		{"first leaves behind the nodes", func(t *testing.T, slower time.Duration) *choice {
			c := newChoice(t, small, slower)
			c.connectNear()
			c.Run(time.Minute, c.get.Fetch(c.Cids(), time.Minute, nil).Over)
			return c
		}},
		{"pick", func(t *testing.T, slower time.Duration) *choice {
			c := newChoice(t, small, slower)
			c.takeTurns(false)
			return c
		}},
		{"move", func(t *testing.T, slower time.Duration) *choice {
			c := newChoice(t, small, 0)
			c.hesitate(slower)
			c.takeTurns(false)
			return c
		}},
		{"pick of slices", func(t *testing.T, slower time.Duration) *choice {
			c := newChoice(t, large, slower/2) // a pull counts two round trips
			c.takeTurns(true)
			return c
		}},
		{"move of slices", func(t *testing.T, slower time.Duration) *choice {
			c := newChoice(t, large, 0)
			c.hesitate(slower)
			c.takeTurns(true)
			return c
		}},
	} {
		for _, slower := range []time.Duration{10 * ms, 300 * ms} {
			t.Run(tt.name+"/"+slower.String(), func(t *testing.T) {
				c := tt.run(t, slower)
				if isPreferred := slower < 20*ms; isPreferred != (c.far.Sent == 0 && c.cancels == 0) {
					t.Errorf("near has sent %d bytes, and far %d; %d cancels", c.near.Sent, c.far.Sent, c.cancels)
				}
			})
		}
	}
}
