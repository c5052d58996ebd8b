package upload_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/exchange/alarm"
	"github.com/p2pnode/p2pnode/exchange/internal/upload"
)

// bed is a scheduler with a stock of large leaves.
type bed struct {
	*upload.Scheduler
	t      *testing.T
	alarms alarm.Alarms
	stock  upload.Stock
	now    time.Time
}

func newBed(t *testing.T, leaves int) *bed {
	b := &bed{t: t, stock: upload.NewStock(leaves), now: time.Unix(1e9, 0)}
	b.Scheduler = upload.New(upload.Options{})
	b.Attach(upload.Swarm, &b.alarms, rand.New(rand.NewPCG(1, 2)))
	for i := range leaves {
		b.stock.Put(i, upload.Quantum)
	}
	b.wait(0)
	return b
}

func (b *bed) wait(d time.Duration) {
	b.t.Helper()
	b.now = b.now.Add(d)
	b.Advance(b.now)
	b.alarms.Ring(b.now)
	b.Run(upload.Swarm)
	if err := b.Check(); err != nil {
		b.t.Fatal(err)
	}
}

// client is a peer that is always interested.
type client struct {
	*upload.Peer
	b     *bed
	queue *upload.Queue
	reply *upload.Reply // the last
}

func (b *bed) client() *client {
	c := &client{b: b}
	c.Peer = b.Add(c)
	c.queue = c.Open(&b.stock)
	return c
}

func (c *client) Interested() bool { return true }
func (c *client) Serve()           { c.reply, _ = c.b.Begin(c.queue) }
func (c *client) Refuse()          { c.queue.RemoveAll() }
func (c *client) Allow(int)        {}
func (c *client) Invite()          {}

// TestReplyStates plays the end of the write (w), the acknowledgement (a) and the timeout (t) in
// every order.
func TestReplyStates(t *testing.T) {
	for events, want := range map[string][]upload.ReplyState{
		"wat": {upload.Written, upload.Arrived, upload.Arrived},
		"wta": {upload.Written, upload.Lost, upload.Arrived},
		"awt": {upload.Arrived, upload.Arrived, upload.Arrived},
		"atw": {upload.Arrived, upload.Arrived, upload.Arrived},
		"twa": {upload.Lost, upload.Lost, upload.Arrived},
		"taw": {upload.Lost, upload.Arrived, upload.Arrived},
	} {
		b := newBed(t, 1)
		c := b.client()
		c.queue.Add(0)
		b.wait(0)
		for k, e := range events {
			switch e {
			case 'w':
				b.Written(c.reply, nil, false)
			case 'a':
				b.Acknowledge(c.queue, func(int) bool { return true }, 0)
			case 't':
				b.wait(time.Minute)
			}
			if b.wait(0); c.reply.State() != want[k] {
				t.Errorf("after %s: state %d, want %d", events[:k+1], c.reply.State(), want[k])
			}
		}
	}
}

// A receiver with a fast disk acknowledges a few small leaves at a time. That must not cost a look at all leaves in flight.
func TestCostOfAcknowledgement(t *testing.T) {
	const leaves = 4096
	b := newBed(t, 0)
	b.stock = upload.NewStock(leaves)
	c := b.client()
	c.Near = true
	for i := range leaves {
		b.stock.Put(i, 100)
		c.queue.Add(i)
	}
	var replies []*upload.Reply
	for c.queue.Len() > 0 {
		r, _ := b.Begin(c.queue)
		b.Written(r, nil, false)
		replies = append(replies, r)
	}
	looks := 0
	for got := 1; got <= leaves; got++ {
		b.Acknowledge(c.queue, func(leaf int) bool { looks++; return leaf < got }, 0)
	}
	if looks > leaves*(len(replies)+2) {
		t.Errorf("%d looks for %d leaves in %d replies", looks, leaves, len(replies))
	}
	for k, r := range replies {
		if r.State() != upload.Arrived {
			t.Errorf("reply %d has state %d", k, r.State())
		}
	}
}

// TestPeerStates follows a peer that arrives when all places are taken.
func TestPeerStates(t *testing.T) {
	b := newBed(t, 7)
	for i := range 6 {
		b.client().queue.Add(i)
	}
	b.Rotate()
	c := b.client()
	b.Rotate()
	var states []upload.PeerState
	for range 200 {
		states = append(states, c.State())
		if c.reply != nil {
			break
		}
		if c.State() == upload.Waiting && c.queue.Len() == 0 {
			c.queue.Add(6)
		}
		b.wait(100 * time.Millisecond)
	}
	want := []upload.PeerState{upload.Choked, upload.Waiting, upload.Served}
	if states = slices.Compact(states); !slices.Equal(states, want) {
		t.Errorf("states %v, want %v", states, want)
	}
}
