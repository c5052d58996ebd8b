package upload_test

import (
	"testing"

	"github.com/p2pnode/p2pnode/internal/exchange/upload"
)

// solitaries returns clients that have each requested the only leaf of a DAG of their own.
func (b *bed) solitaries(count int) (clients []*client) {
	for range count {
		stock := upload.NewStock(1)
		stock.Put(0, upload.Quantum)
		c := &client{b: b}
		c.Peer = b.Add(c)
		c.queue = c.Open(&stock)
		c.queue.Add(0)
		clients = append(clients, c)
	}
	b.Review()
	b.wait(0)
	return clients
}

func TestSolitaryPeersNeedNoTurns(t *testing.T) {
	for count, want := range map[int]int{10: 10, 40: 1} {
		served := 0
		for _, c := range newBed(t, 0).solitaries(count) {
			if c.reply != nil {
				served++
			}
		}
		if served != want {
			t.Errorf("%d of %d peers are served at once, want %d", served, count, want)
		}
	}
}

func TestACrowdTakesTurnsBesideSolitaryPeers(t *testing.T) {
	b := newBed(t, 6)
	b.solitaries(2)
	clients := b.crowd(3)
	b.Review()
	b.wait(0)
	b.expectQueued("beside two solitary peers", clients, 1, 2, 2)
}
