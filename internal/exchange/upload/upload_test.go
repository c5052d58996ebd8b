package upload_test

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// bed is a scheduler with a stock of large leaves.
type bed struct {
	*upload.Scheduler
	t      *testing.T
	alarms alarm.Alarms
	pace   flow.UploadLimit
	stock  upload.Stock
	now    time.Time
}

func newBed(t *testing.T, leaves int) *bed {
	b := &bed{t: t, stock: upload.NewStock(leaves), now: time.Unix(1e9, 0)}
	b.Scheduler = upload.New(&b.alarms, upload.Options{Limit: &b.pace})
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
	b.Run()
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

// A write that has waited a round trip for its stream's credit shows a long path, which needs a further write.
func TestWaitForCreditIsNoSlowWrite(t *testing.T) {
	const took = 140 * time.Millisecond
	for rtt, want := range map[time.Duration]int{time.Millisecond: 1, 50 * time.Millisecond: 2} {
		b := newBed(t, 10)
		c := b.client()
		c.RTT = rtt
		for leaf := range 10 {
			c.queue.Add(leaf)
		}
		b.wait(0)
		b.wait(took)

		waiting := c.queue.Len()
		b.Written(c.reply, nil, false)
		b.wait(0)
		if begun := waiting - c.queue.Len(); begun != want {
			t.Errorf("with a round trip of %v, %d writes follow one of %v, want %d", rtt, begun, took, want)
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

func TestGiversGetMoreTurns(t *testing.T) {
	const peers, leaves = 12, 100
	b := newBed(t, leaves)
	b.pace.Set(10 * upload.Quantum)
	var clients []*client
	for range peers {
		c := b.client()
		for i := range leaves {
			b.stock.AddHolder(i)
			c.queue.Add(i)
		}
		clients = append(clients, c)
	}

	for range leaves {
		clients[0].Earn(b.now)
		b.wait(100 * time.Millisecond)
		for _, c := range clients {
			if c.reply != nil {
				b.Written(c.reply, nil, false)
				b.Acknowledge(c.queue, func(int) bool { return true }, 0)
				c.reply = nil
			}
		}
	}
	giver, taker := leaves-clients[0].queue.Len(), leaves-clients[peers-1].queue.Len()
	if taker == 0 || giver < 2*taker {
		t.Errorf("a giver has had %d turns and another peer %d, want some for both, and twice as many for the giver", giver, taker)
	}
}
