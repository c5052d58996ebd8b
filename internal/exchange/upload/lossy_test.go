package upload_test

import (
	"testing"
	"time"
)

// crowd returns clients that have each requested two leaves.
func (b *bed) crowd(count int) (clients []*client) {
	for i := range count {
		c := b.client()
		c.SetPathDepth(2)
		c.queue.Add(2 * i)
		c.queue.Add(2*i + 1)
		clients = append(clients, c)
	}
	b.wait(0)
	return clients
}

func (b *bed) expectQueued(when string, clients []*client, want ...int) {
	b.t.Helper()
	for i, c := range clients {
		if got := c.queue.Len(); got != want[i] {
			b.t.Errorf("%s: peer %d waits for %d leaves, want %d", when, i, got, want[i])
		}
	}
}

func TestLossyPathsNeedNoTurns(t *testing.T) {
	b := newBed(t, 6)
	clients := b.crowd(3)
	b.expectQueued("before any loss", clients, 1, 2, 2)

	b.wait(200 * time.Millisecond)
	b.NoteLoss(clients[0].Peer)
	b.wait(0)
	b.expectQueued("after loss on one path", clients, 0, 1, 2)

	b.wait(200 * time.Millisecond)
	b.NoteLoss(clients[1].Peer)
	b.wait(0)
	b.expectQueued("after loss on a second path", clients, 0, 0, 1)
}

func TestLossyPathHoldsUpNoOther(t *testing.T) {
	b := newBed(t, 4)
	lossy := b.crowd(1)[0]
	b.NoteLoss(lossy.Peer)
	b.wait(time.Second / 2)

	clean := b.client()
	clean.queue.Add(2)
	b.wait(0)
	b.wait(time.Millisecond)
	b.Written(clean.reply, nil, false)
	b.wait(200 * time.Millisecond)
	b.Acknowledge(clean.queue, func(int) bool { return true }, 0)
	clean.queue.Add(3)
	b.wait(0)
	b.expectQueued("beside two unacknowledged replies on a lossy path", []*client{clean}, 0)
}
