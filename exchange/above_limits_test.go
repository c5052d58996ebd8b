package exchange_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

func numberedBlock(i int) block.Block {
	return must.Get(block.New(fmt.Append(nil, i), block.Prefix{Codec: cid.Raw}))
}

func TestTooManyWantsAreRefusedAloud(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		x := w.run(w.host(100*mbit, 100*mbit), exchange.Options{})
		cids := make([]cid.Cid, exchange.WaitersMax+1)
		for i := range cids {
			cids[i] = numberedBlock(i).Cid()
		}
		ctx, end := context.WithCancel(w.ctx)
		defer end()
		x.Session(ctx).Prefetch(ctx, cids...)

		_, err := x.Session(w.ctx).Get(w.ctx, cids[exchange.WaitersMax])
		if err == nil || !strings.Contains(err.Error(), "concurrent wants") {
			t.Errorf("a want beyond the limit ends with %v", err)
		}
	})
}

// More frames come during a rest than it holds.
func TestFullRestLosesNoFrame(t *testing.T) {
	swarmTest(t, func(w *world, p *scripted, _ *exchange.Exchange, h host.Host, _ *judge) {
		p.say(p.out, frame.Ping{})
		hear[frame.Pong](p)
		must.Do(p.ends[0].Reset())
		time.Sleep(100 * time.Millisecond) // of virtual time, for the rest to begin

		const opens = 100
		out := p.stream(w.ctx, h)
		for i := range opens {
			p.say(out, frame.Open{Channel: uint32(i + 1), Root: numberedBlock(i).Cid()})
		}
		answered := make(map[uint32]bool)
		for len(answered) < opens {
			answered[hear[frame.Have](p).Channel] = true
		}
	})
}

// The sender remembers fewer refusals than it has made, so the other downloads must ask again by themselves.
func TestMoreRefusalsThanAreRemembered(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		const downloads = 80
		theirs, mine := blockstore.NewMem(), blockstore.NewMem()
		seed, h := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		var isPermitted atomic.Bool
		sender := w.run(seed, exchange.Options{Store: theirs, Links: linksOf, MayServe: func(peer.ID, cid.Cid) bool { return isPermitted.Load() }})
		x := w.run(h, exchange.Options{Store: mine, Links: linksOf})
		connect(t, h, seed)

		var roots []cid.Cid
		for i := range uint64(downloads) {
			roots = append(roots, file(t, theirs, i, 2000, 1000))
			x.Session(w.ctx).FetchDAG(roots[i], exchange.FetchOptions{})
		}
		time.Sleep(time.Second) // of virtual time
		isPermitted.Store(true)
		sender.Reconsider(h.ID())
		time.Sleep(30 * time.Second)
		for _, root := range roots {
			wantLeaves(t, mine, leavesOf(t, theirs, root))
		}
	})
}

// A reader awaits more leaves than count as urgent.
func TestThousandsOfAwaitedLeavesArrive(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		theirs := blockstore.NewMem()
		root, leaves := fileOf(t, theirs, 1024, 100)
		more := fill(t, theirs, 500, 100)
		top := must.Get(block.New(linking(append(more, root.Cid())), block.Prefix{Codec: cid.DagProtobuf}))
		must.Do(theirs.Put(w.ctx, top))
		seed, h := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		w.run(seed, exchange.Options{Store: theirs, Links: linksOf})
		x := w.run(h, exchange.Options{Store: blockstore.NewMem(), Links: linksOf})
		connect(t, h, seed)

		s := x.Session(w.ctx)
		s.FetchDAG(top.Cid(), exchange.FetchOptions{OnDemand: true})
		must.Do(s.AwaitNodes(w.ctx))
		var arrived atomic.Int64
		for _, c := range append(leaves, more...) {
			go func() {
				if _, err := s.Get(w.ctx, c); err == nil {
					arrived.Add(1)
				}
			}()
		}
		time.Sleep(10 * time.Second) // of virtual time
		if got := arrived.Load(); got != 1524 {
			t.Errorf("%d of 1524 leaves have arrived", got)
		}
	})
}

func linking(cids []cid.Cid) []byte {
	node := codec.Node{Type: codec.TypeDir}
	for i, c := range cids {
		node.Links = append(node.Links, codec.Link{Cid: c, Name: fmt.Sprintf("%04d", i)})
	}
	return node.Encode()
}

func TestMoreQuestionsThanAreQueuedGetAnswers(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		store, h := blockstore.NewMem(), w.host(100*mbit, 100*mbit)
		root := file(t, store, 1, 1500*2000, 2000)
		w.run(h, exchange.Options{Store: store, Links: linksOf, Limits: exchange.Limits{UpBytesPerSec: 100_000}})
		p := play(w, h)
		p.say(p.out, frame.Open{Channel: 1, Root: root})
		hear[frame.Have](p)

		var fills []frame.Frame
		for i := range 1500 {
			fills = append(fills, frame.Fill{Channel: 1, Number: i, Spans: []frame.Span{{End: 1000}}})
		}
		p.say(p.out, fills...)
		patches, misses := 0, 0
		for patches+misses < len(fills) {
			switch f := hear[frame.Frame](p).(type) {
			case frame.Patch:
				patches++
			case frame.Miss:
				for _, r := range f.Ranges {
					misses += r.Count
				}
			}
		}
		if misses == 0 || patches < 500 {
			t.Errorf("%d patches and %d misses", patches, misses)
		}
	})
}

func TestMoreChangedLeavesThanArePatchedAtOnce(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		const leafSize, leaves = 16 << 10, 600
		old, profile := randomBytes(1, leaves*leafSize), build.V1_2025
		profile.ChunkSize = leafSize
		u := &update{world: w, t: t, theirs: blockstore.NewMem(), seed: w.host(20*mbit, 100*mbit)}
		u.root = must.Get(build.File(w.ctx, u.theirs, bytes.NewReader(edited(old, leaves)), build.Options{Profile: profile})).Cid
		w.run(u.seed, exchange.Options{Store: u.theirs, Links: linksOf})

		older := olderOf(old, anyPeer)
		older.Size = func(cid.Cid) int { return leafSize }
		if got := u.receive(older); got > int64(len(old))/10 {
			t.Errorf("%d of %d bytes have travelled", got, len(old))
		}
	})
}
