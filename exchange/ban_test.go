package exchange_test

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// TestBanDeclined: a peer that Options.Ban lets stay has lost its channels all the same. The reset
// of its control stream tells it so.
func TestBanDeclined(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		h, banned := w.host(100*mbit, 100*mbit), make(chan peer.ID, 1)
		x := w.run(h, exchange.Options{Links: linksOf, Ban: func(p peer.ID) { banned <- p }})
		p := play(w, h)
		root, leaves := dagOf(t, 3)
		x.Session(w.ctx).FetchDAG(root.Cid(), exchange.FetchOptions{})
		channel := hear[frame.Open](p).Channel
		p.say(p.out, frame.Ping{})
		hear[frame.Pong](p)
		p.say(p.data, frame.Nodes{Channel: channel, Items: []frame.Item{{Data: root.RawData()}}},
			frame.Index{Channel: channel, Nodes: 1, Leaves: 3, Pushed: 1},
			frame.Block{Channel: channel, Number: 0, Data: leaves[1].RawData()})
		<-banned
		hear[frame.Open](p)
		if p.out.Write(frame.Ping{}) == nil {
			t.Error("the old control stream is still open")
		}
	})
}
