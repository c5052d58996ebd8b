package exchange_test

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/delta"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/pack"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// hold makes a scripted peer a holder of one leaf. It describes one version of it, patches from another, and shows each
// question to heard.
func (p *scripted) hold(w *world, described, patched []byte, heard func(frame.Frame)) {
	p.say(p.out, frame.Features{Deltas: true})
	for {
		var f frame.Frame
		select {
		case f = <-p.heard:
		case <-w.ctx.Done():
			return
		}

		heard(f)
		switch f := f.(type) { // a write fails only once the download is over
		case frame.Open:
			_ = p.out.Write(frame.Have{Channel: f.Channel, Ranges: []frame.Range{{Count: 1}}})
		case frame.Describe:
			_ = p.data.Write(frame.Pieces{Channel: f.Channel, Size: len(described), Level: f.Level, Pieces: delta.Describe(described, f.Spans, f.Level)})
		case frame.Fill:
			_ = p.data.Write(frame.Patch{Channel: f.Channel, Data: delta.Patch(new(pack.Codec), patched, f.Spans)})
		case frame.Request:
			_ = p.out.Write(frame.Miss{Channel: f.Channel, Reason: frame.MissGone, Ranges: f.Ranges})
		}
	}
}

func TestLyingHolderCostsOneLeafAndBansNobody(t *testing.T) {
	old := randomBytes(1, 1<<20)
	data := edited(old, 2)[:len(old)]
	leaf := must.Get(block.New(data, block.Prefix{Codec: cid.Raw}))
	for name, lie := range map[string]struct{ described, patched []byte }{
		"it describes the older version": {old, data},
		"it describes another edit":      {edited(old, 3)[:len(old)], data},
		"it describes a shorter leaf":    {data[:600_000], data},
		"it sends a wrong patch":         {data, randomBytes(2, len(data))},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 20*time.Millisecond, func(w *world) {
				h, honest, theirs := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit), blockstore.NewMem()
				must.Do(theirs.Put(w.ctx, leaf))
				sender := w.run(honest, exchange.Options{Store: theirs, Links: linksOf})
				x := w.run(h, exchange.Options{Links: linksOf, OnFault: func(p peer.ID, k fault.Kind) { t.Errorf("%s is blamed: %s", p, k) }})

				var questions atomic.Int64
				go play(w, h).hold(w, lie.described, lie.patched, func(f frame.Frame) {
					if _, ok := f.(frame.Describe); ok {
						questions.Add(1)
					}
				})
				s := x.Session(w.ctx)
				s.Reuse(olderOf(old, anyPeer))
				s.FetchDAG(leaf.Cid(), exchange.FetchOptions{})
				time.Sleep(time.Second) // of virtual time, for the liar's rounds
				connect(t, h, honest)

				got, err := s.Get(w.ctx, leaf.Cid())
				if err != nil || !bytes.Equal(got.RawData(), data) {
					t.Fatalf("the leaf is wrong: %v", err)
				}
				synctest.Wait()
				if n, sent := questions.Load(), sender.Stats().Swarm.BytesOut; n == 0 || n > 3 || sent != int64(len(data)) {
					t.Errorf("the liar has described %d times, and the honest peer has sent %d bytes", n, sent)
				}
			})
		})
	}
}

func TestStrangerIsAskedOnlyCoarsely(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		old := randomBytes(1, 1<<20)
		data := edited(old, 2)[:len(old)]
		leaf, h := must.Get(block.New(data, block.Prefix{Codec: cid.Raw})), w.host(100*mbit, 100*mbit)
		x := w.run(h, exchange.Options{Links: linksOf})
		go play(w, h).hold(w, data, data, func(f frame.Frame) {
			if f, ok := f.(frame.Describe); ok && f.Level != frame.Coarse {
				t.Errorf("it is asked at level %d", f.Level)
			}
		})

		s := x.Session(w.ctx)
		s.Reuse(olderOf(old, func(peer.ID) bool { return false }))
		s.FetchDAG(leaf.Cid(), exchange.FetchOptions{})
		must.Get(s.Get(w.ctx, leaf.Cid()))
	})
}

func TestWithheldLeafIsNotDescribed(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		store, h := blockstore.NewMem(), w.host(100*mbit, 100*mbit)
		root, leaves := fileOf(t, store, 2, 100_000)
		w.run(h, exchange.Options{Store: store, Links: linksOf, MayServe: func(_ peer.ID, c cid.Cid) bool { return c != leaves[0] }})
		p := play(w, h)
		p.say(p.out, frame.Features{Deltas: true}, frame.Open{Channel: 1, Root: root.Cid()})
		hear[frame.Have](p)

		for _, question := range []frame.Frame{frame.Describe{Channel: 1, Level: frame.Fine}, frame.Fill{Channel: 1, Spans: []frame.Span{{End: 10}}}} {
			p.say(p.out, question)
			if miss := hear[frame.Miss](p); miss.Reason != frame.MissGone {
				t.Errorf("a %T gets %+v", question, miss)
			}
		}

		p.say(p.out, frame.Fill{Channel: 1, Number: 1, Spans: []frame.Span{{Start: 99_999, End: 100_001}}})
		if whole := hear[frame.Block](p); len(whole.Data) != 100_000 {
			t.Errorf("spans beyond the leaf get %d bytes", len(whole.Data))
		}
	})
}

func TestMalformedPackedEndsItsStream(t *testing.T) {
	var codec pack.Codec
	packed := func(frames ...frame.Frame) frame.Packed {
		var plain bytes.Buffer
		must.Do(frame.NewWriter(&plain).Write(frames...))
		return frame.Packed{Data: codec.Compress(nil, plain.Bytes())}
	}
	large := frame.Block{Channel: 7, Data: make([]byte, block.SizeMax)}
	for name, f := range map[string]frame.Packed{
		"more than a leaf": packed(large, large),
		"a control frame":  packed(frame.Ping{}),
		"another Packed":   packed(packed(large)),
		"no zstd":          {Data: []byte("no zstd")},
	} {
		t.Run(name, func(t *testing.T) {
			swarmTest(t, func(w *world, p *scripted, x *exchange.Exchange, _ host.Host, j *judge) {
				root, leaves := dagOf(t, 3)
				fetching(w.ctx, x, root.Cid(), leaves[0].Cid())
				hear[frame.Open](p)
				p.say(p.data, f)
				if k := <-j.told; k != fault.ExchangeMalformed {
					t.Errorf("the peer is reported for %s", k)
				}
			})
		})
	}
}

func TestCompressedLeafResumes(t *testing.T) {
	swarmTest(t, func(w *world, p *scripted, x *exchange.Exchange, h host.Host, _ *judge) {
		leaf := must.Get(block.New(table(1 << 20)[:1<<20], block.Prefix{Codec: cid.Raw}))
		fetching(w.ctx, x, leaf.Cid(), leaf.Cid())
		channel := hear[frame.Open](p).Channel
		p.say(p.out, frame.Have{Channel: channel, Ranges: []frame.Range{{Count: 1}}})
		hear[frame.Request](p)

		var plain, encoded bytes.Buffer
		p.say(frame.NewWriter(&plain), frame.Block{Channel: channel, Data: leaf.RawData()})
		p.say(frame.NewWriter(&encoded), frame.Packed{Data: new(pack.Codec).Compress(nil, plain.Bytes())})
		for range 7 {
			must.Get(p.ends[1].Write(encoded.Next(encoded.Len() / 6)))
			time.Sleep(100 * time.Millisecond) // of virtual time, for the reports of progress
		}
		p.say(p.out, frame.Miss{Channel: channel, Reason: frame.MissCancelled, Ranges: []frame.Range{{Count: 1}}})
		if resume := hear[frame.Resume](p); resume.Offset < leaf.Size()/3 {
			t.Errorf("the leaf resumes at byte %d", resume.Offset)
		}
	})
}

func TestHolderCannotHoldUpALeafByItsDifferences(t *testing.T) {
	old := randomBytes(1, 1<<20)
	leaf := must.Get(block.New(edited(old, 2)[:len(old)], block.Prefix{Codec: cid.Raw}))
	inWorld(t, 20*time.Millisecond, func(w *world) {
		h := w.host(100*mbit, 100*mbit)
		x := w.run(h, exchange.Options{Links: linksOf})
		answer := func(p *scripted, features frame.Features, reply func(frame.Frame)) {
			p.say(p.out, features)
			for {
				select {
				case f := <-p.heard:
					if open, ok := f.(frame.Open); ok {
						_ = p.out.Write(frame.Have{Channel: open.Channel, Ranges: []frame.Range{{Count: 1}}})
					}
					reply(f)
				case <-w.ctx.Done():
					return
				}
			}
		}

		decliner, plain := play(w, h), play(w, h)
		go answer(decliner, frame.Features{Deltas: true}, func(f frame.Frame) {
			switch f := f.(type) {
			case frame.Describe:
				_ = decliner.out.Write(frame.Miss{Channel: f.Channel, Reason: frame.MissChoked, Ranges: []frame.Range{{Count: 1}}})
			case frame.Request:
				_ = decliner.out.Write(frame.Miss{Channel: f.Channel, Reason: frame.MissGone, Ranges: f.Ranges})
			}
		})
		go answer(plain, frame.Features{}, func(f frame.Frame) {
			if f, ok := f.(frame.Request); ok {
				_ = plain.data.Write(frame.Block{Channel: f.Channel, Data: leaf.RawData()})
			}
		})

		s := x.Session(w.ctx)
		s.Reuse(olderOf(old, anyPeer))
		s.FetchDAG(leaf.Cid(), exchange.FetchOptions{})
		ctx, cancel := context.WithTimeout(w.ctx, 20*time.Second)
		defer cancel()
		must.Get(s.Get(ctx, leaf.Cid()))
	})
}

// stuckStore stores nothing until it is released.
type stuckStore struct {
	*blockstore.Mem
	released chan struct{}
}

func (s stuckStore) Put(ctx context.Context, blocks ...block.Block) error {
	<-s.released
	return nil
}

func TestWithheldLeafReachesNoOtherSession(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		old := randomBytes(1, 1<<20)
		data := edited(old, 1)[:len(old)]
		leaf, h := must.Get(block.New(data, block.Prefix{Codec: cid.Raw})), w.host(100*mbit, 100*mbit)
		store := stuckStore{blockstore.NewMem(), make(chan struct{})}
		defer close(store.released)
		x := w.run(h, exchange.Options{Store: store, Links: linksOf})
		go play(w, h).hold(w, data, data, func(frame.Frame) {})

		older := olderOf(old, nil)
		older.Withholds = func(cid.Cid, []int) bool { return true }
		s := x.Session(w.ctx)
		s.Reuse(older)
		s.FetchDAG(leaf.Cid(), exchange.FetchOptions{})
		must.Get(s.Get(w.ctx, leaf.Cid()))

		ctx, cancel := context.WithTimeout(w.ctx, time.Second)
		defer cancel()
		_, isUnsaved := x.Unsaved(leaf.Cid())
		if _, err := x.Session(w.ctx).Get(ctx, leaf.Cid()); err == nil || isUnsaved {
			t.Errorf("another reader has got the leaf: %v, unsaved: %t", err, isUnsaved)
		}
	})
}
