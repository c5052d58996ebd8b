package exchange_test

import (
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

// successor returns the next process of a peer.
func successor(w *world, old host.Host) host.Host {
	return w.host(20*mbit, 20*mbit, libp2p.Identity(old.Peerstore().PrivKey(old.ID())))
}

// The peer connects again before its old connection ends and, like boxo, sends no full wantlist.
func TestARestartedPeersOldWantsAreForgotten(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		h, old, store := w.host(20*mbit, 20*mbit), w.host(20*mbit, 20*mbit), blockstore.NewMem()
		elsewhere := blockstore.NewMem()
		x, cids := w.run(h, exchange.Options{Store: store}), fill(t, elsewhere, 3, 100)
		want := func(from host.Host, a, b cid.Cid) {
			wantsOf(from)
			connect(t, from, h)
			m := &wire.Message{Entries: []wire.Entry{{Cid: a}, {Cid: b}}}
			if err := wire.NewWriter(open(t, from, h), wire.Protocol120).Write(m); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		want(old, cids[0], cids[1])
		want(successor(w, old), cids[1], cids[2])
		old.Network().ClosePeer(h.ID())
		time.Sleep(time.Second)
		for _, c := range cids {
			if b, err := elsewhere.Get(w.ctx, c); err != nil || store.Put(w.ctx, b) != nil {
				t.Fatal("cannot copy", c)
			}
		}
		x.Announce(cids...)
		time.Sleep(5 * time.Second)
		if n := x.Stats().BlocksOut; n != 2 {
			t.Errorf("sent %d blocks, want 2", n)
		}
	})
}

func TestARestartedPeerIsAskedAgain(t *testing.T) {
	inWorld(t, 40*time.Millisecond, func(w *world) {
		h, old := w.host(20*mbit, 20*mbit), w.host(20*mbit, 20*mbit)
		x, fresh := w.run(h, exchange.Options{}), successor(w, old)
		before, after := wantsOf(old), wantsOf(fresh)
		connect(t, old, h)
		go x.Session(w.ctx).Get(w.ctx, fill(t, blockstore.NewMem(), 1, 100)[0])
		<-before
		connect(t, fresh, h)
		old.Network().ClosePeer(h.ID())
		select {
		case <-after:
		case <-time.After(200 * time.Millisecond):
			t.Error("the want was not repeated")
		}
	})
}
