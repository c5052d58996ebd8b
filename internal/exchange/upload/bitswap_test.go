package upload_test

import (
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

func (b *bed) bitswapClient() *client {
	c := &client{b: b}
	c.Peer = b.AddBitswap(c.Serve)
	c.queue = c.Open(&b.stock)
	return c
}

// TestProtocolsShareUplink: a bitswap peer waits for a swarm peer's reply, and is served when that has arrived.
func TestProtocolsShareUplink(t *testing.T) {
	b := newBed(t, 2)
	first, second := b.client(), b.bitswapClient()
	first.queue.Add(0)
	b.wait(0)
	second.queue.Add(1)
	if b.Run(); second.reply != nil {
		t.Fatal("two replies share an uplink of unknown rate")
	}
	b.wait(200 * time.Millisecond)
	b.Written(first.reply, nil, false)
	b.Acknowledge(first.queue, func(int) bool { return true }, 0)
	if b.wait(0); second.reply == nil {
		t.Error("the bitswap peer is not served")
	}
}

// TestReceipts: a receipt is awaited only from a bitswap peer that sends them.
func TestReceipts(t *testing.T) {
	b := newBed(t, 1)
	c := b.bitswapClient()
	write := func(want upload.ReplyState) {
		t.Helper()
		c.queue.Add(0)
		b.Run()
		b.Written(c.reply, nil, false)
		if b.wait(time.Second); c.reply.State() != want {
			t.Fatalf("state %d after the write, want %d", c.reply.State(), want)
		}
	}
	write(upload.Arrived)
	b.Confirm(c.reply, 0)
	write(upload.Written)
	if b.Confirm(c.reply, 0); c.reply.State() != upload.Arrived {
		t.Errorf("state %d after the receipt", c.reply.State())
	}
	write(upload.Written)
	b.wait(time.Minute)
	write(upload.Arrived)
}

// TestCopiesCountOnce: a leaf that went to a bitswap peer is not sent again while others exist
// only here.
func TestCopiesCountOnce(t *testing.T) {
	b := newBed(t, 2)
	var named upload.Stock
	named.Reuse(0, upload.Quantum)
	q := b.bitswapClient().Open(&named)
	q.AddAs(0, upload.Leaf{Stock: &b.stock, Number: 1})
	b.Begin(q)
	b.client().queue.Add(0)
	c := b.client()
	c.queue.Add(1)
	if reply, elsewhere := b.Begin(c.queue); reply != nil || len(elsewhere) != 1 {
		t.Errorf("sent again: %t; to get elsewhere: %v", reply != nil, elsewhere)
	}
}

// TestQuick: a peer gets past a busy uplink by what was written to it, not by what failed at once.
func TestQuick(t *testing.T) {
	for _, failed := range []bool{false, true} {
		b := newBed(t, 2)
		c := b.bitswapClient()
		for range 8 {
			c.queue.Add(0)
			b.Run()
			b.Written(c.reply, nil, failed)
		}
		b.client().queue.Add(1)
		b.wait(0)
		c.queue.Add(0)
		if b.Run(); (c.queue.Len() > 0) != failed {
			t.Errorf("failed %t: %d requests wait", failed, c.queue.Len())
		}
	}
}
