package exchange_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/metrics"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/marcopolo/simnet"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

const photoSize = 600_000

// badLine is a receiver behind a line that counts its bytes, and can drop out.
type badLine struct {
	*world
	receiver    host.Host
	x           *exchange.Exchange
	judge       *judge
	theirs, own blockstore.Store
	arrived     atomic.Int64
	out         atomic.Bool
}

func onBadLine(t *testing.T, rtt time.Duration, f func(l *badLine)) {
	l := new(badLine)
	latency := func(*simnet.Packet) time.Duration {
		if l.out.Load() {
			return time.Hour
		}
		return rtt / 2
	}
	inWorldOf(t, latency, func(w *world) {
		l.world, l.theirs, l.own = w, blockstore.NewMem(), blockstore.NewMem()
		l.receiver = w.host(mbit, 10*mbit, libp2p.BandwidthReporter(counter{size: &l.arrived}))
		l.judge = &judge{told: make(chan fault.Kind, 1000)}
		f(l)
	})
}

// counter counts the bytes that a host's streams read.
type counter struct {
	metrics.Reporter
	size *atomic.Int64
}

func (c counter) LogRecvMessage(size int64)                      { c.size.Add(size) }
func (counter) LogSentMessage(int64)                             {}
func (counter) LogRecvMessageStream(int64, protocol.ID, peer.ID) {}
func (counter) LogSentMessageStream(int64, protocol.ID, peer.ID) {}

func (l *badLine) start(o exchange.Options) {
	o.Store, o.Links, o.OnFault = l.own, linksOf, l.judge.Report
	l.x = l.run(l.receiver, o)
}

// sender returns a host that has the content, and an uplink in bit/s.
func (l *badLine) sender(up int) host.Host {
	h := l.host(up, mbit)
	l.run(h, exchange.Options{Store: l.theirs, Links: linksOf})
	return h
}

// photo stores photoSize bytes in one of the shapes.
func (l *badLine) photo(shape string) cid.Cid {
	switch shape {
	case "one raw block":
		return file(l.t, l.theirs, 1, photoSize, photoSize)
	case "three leaves":
		return file(l.t, l.theirs, 1, photoSize, photoSize/3)
	case "small leaves":
		return file(l.t, l.theirs, 1, photoSize, 8000)
	}
	node := codec.Node{Type: codec.TypeFile, Data: randomBytes(1, photoSize), HasSize: true, Size: photoSize}
	b := must.Get(block.New(node.Encode(), block.Prefix{Codec: cid.DagProtobuf}))
	must.Do(l.theirs.Put(l.ctx, b))
	return b.Cid()
}

func forShapes(t *testing.T, rtt time.Duration, f func(l *badLine, root cid.Cid)) {
	for _, shape := range []string{"one raw block", "one dag-pb block", "three leaves", "small leaves"} {
		t.Run(shape, func(t *testing.T) {
			onBadLine(t, rtt, func(l *badLine) { f(l, l.photo(shape)) })
		})
	}
}

// get fetches a photo, and checks how long that takes and how many copies arrive.
func (l *badLine) get(root cid.Cid, within time.Duration, copiesMax float64) {
	l.t.Helper()
	began := time.Now()
	fetch(l.ctx, l.t, l.x, l.own, root)
	took, copies := time.Since(began), float64(l.arrived.Load())/photoSize
	l.t.Logf("%v, %.3f copies", took, copies)
	if took > within || copies > copiesMax {
		l.t.Errorf("want at most %v and %.2f copies", within, copiesMax)
	}
}

// every runs f after each period, until the world ends.
func (l *badLine) every(period time.Duration, f func()) {
	go func() {
		for backoff.Sleep(l.ctx, period) {
			f()
		}
	}()
}

func (l *badLine) dial(h host.Host) { l.receiver.Connect(l.ctx, *host.InfoFromHost(h)) }

// No connection lasts for a leaf, and each leads to the other of two senders.
func TestLeafResumesAfterALostConnection(t *testing.T) {
	forShapes(t, 100*time.Millisecond, func(l *badLine, root cid.Cid) {
		l.start(exchange.Options{})
		now, next := l.sender(mbit/4), l.sender(mbit/4)
		l.dial(now)
		l.every(5*time.Second, func() {
			l.receiver.Network().ClosePeer(now.ID())
			now, next = next, now
			l.dial(now)
		})
		l.get(root, 30*time.Second, 1.1)
	})
}

func TestLeafResumesAfterBrokenStreams(t *testing.T) {
	forShapes(t, 100*time.Millisecond, func(l *badLine, root cid.Cid) {
		l.start(exchange.Options{})
		l.dial(l.sender(mbit / 4))
		l.every(8*time.Second, func() {
			for _, c := range l.receiver.Network().Conns() {
				for _, s := range c.GetStreams() {
					s.Reset()
				}
			}
		})
		l.get(root, 30*time.Second, 1.1)
	})
}

func TestOutageRepeatsNothing(t *testing.T) {
	for _, bitswap := range []bool{false, true} {
		t.Run(fmt.Sprint("bitswap ", bitswap), func(t *testing.T) {
			forShapes(t, 100*time.Millisecond, func(l *badLine, root cid.Cid) {
				l.start(exchange.Options{})
				copies := 1.02
				if bitswap {
					copies = 1.1 // its only probe of a silent path is a request
					l.dial(l.seed(mbit/4, mbit, l.theirs))
				} else {
					l.dial(l.sender(mbit / 4))
				}
				time.AfterFunc(5*time.Second, func() { l.out.Store(true) })
				time.AfterFunc(17*time.Second, func() { l.out.Store(false) })
				l.get(root, 50*time.Second, copies)
			})
		})
	}
}

func TestSlowBitswapPeerIsAskedOnce(t *testing.T) {
	forShapes(t, 300*time.Millisecond, func(l *badLine, root cid.Cid) {
		l.start(exchange.Options{})
		l.dial(l.seed(64_000, mbit, l.theirs))
		l.get(root, 100*time.Second, 1.05)
	})
}

func TestLongLineRepeatsNothing(t *testing.T) {
	forShapes(t, 2*time.Second, func(l *badLine, root cid.Cid) {
		l.start(exchange.Options{Finder: named{root, l.sender(2 * mbit)}})
		l.get(root, time.Minute, 1.05)
		if len(l.judge.told) > 0 {
			l.t.Errorf("the sender is reported: %s", <-l.judge.told)
		}
	})
}

// A race between honest senders ends in the midst of the loser's write.
func TestTwoSlowSendersRepeatLittle(t *testing.T) {
	forShapes(t, 100*time.Millisecond, func(l *badLine, root cid.Cid) {
		l.start(exchange.Options{})
		l.dial(l.sender(64_000))
		l.dial(l.sender(64_000))
		l.get(root, 95*time.Second, 1.2)
	})
}

func TestProgressCountsFromTheFirstBytes(t *testing.T) {
	forShapes(t, 100*time.Millisecond, func(l *badLine, root cid.Cid) {
		l.start(exchange.Options{})
		l.dial(l.sender(mbit / 4))
		synctest.Wait()
		s := l.x.Session(l.ctx)
		s.FetchDAG(root, exchange.FetchOptions{OnDemand: true, Eager: true})
		s.Prefetch(l.ctx, root)
		must.Succeed(l.t, s.AwaitNodes(l.ctx))
		if _, of := l.x.Elsewhere(root); of == 0 {
			l.t.Error("AwaitNodes has returned before the leaves are known")
		}

		const saved = 1000 // at most, by the compression of a node
		for range 10 {
			time.Sleep(time.Second)
			p := s.Progress()
			if lag := l.arrived.Load() - p.Bytes - p.Arriving; lag < -saved || lag > 25_000 || p.Peers != 1 || p.Phase != "fetching" {
				l.t.Fatalf("%d bytes have arrived, and the progress is %+v", l.arrived.Load(), p)
			}
		}
	})
}

// beginLeaf has a scripted peer offer a DAG of one leaf, and send the first bytes of data as that leaf. It then trickles.
func (l *badLine) beginLeaf(p *scripted, data []byte, first int) {
	channel := hear[frame.Open](p).Channel
	p.say(p.out, frame.Have{Channel: channel, Ranges: []frame.Range{{Count: 1}}})
	hear[frame.Request](p)

	var encoded bytes.Buffer
	p.say(frame.NewWriter(&encoded), frame.Block{Channel: channel, Data: data})
	p.ends[1].Write(encoded.Next(first))
	l.every(time.Second, func() { p.ends[1].Write(encoded.Next(300)) })
}

func TestTricklerHoldsNoDownload(t *testing.T) {
	for name, c := range map[string]struct {
		first                 int
		lies, search, private bool
		within                time.Duration
		copies                float64
	}{
		"from the start":       {first: 100, within: 8 * time.Second, copies: 1.05},
		"after a fast start":   {first: photoSize * 9 / 10, within: 12 * time.Second, copies: 1.05},
		"as the only peer":     {first: 100, search: true, within: 25 * time.Second, copies: 1.05},
		"with wrong bytes":     {first: photoSize / 2, lies: true, within: 20 * time.Second, copies: 2.05},
		"of a leaf not for it": {first: photoSize / 2, lies: true, private: true, within: 15 * time.Second, copies: 1.55},
	} {
		t.Run(name, func(t *testing.T) {
			onBadLine(t, 50*time.Millisecond, func(l *badLine) {
				root, honest := l.photo("one raw block"), l.sender(10*mbit)
				banned := make(chan peer.ID, 10)
				o := exchange.Options{Ban: func(p peer.ID) { banned <- p }}
				o.MayServe = func(p peer.ID, _ cid.Cid) bool { return !c.private || p == honest.ID() }
				if c.search {
					o.Finder = named{root, honest}
				} else {
					time.AfterFunc(2*time.Second, func() { l.dial(honest) })
				}
				l.start(o)

				data := bytes.Clone(must.Get(l.theirs.Get(l.ctx, root)).RawData())
				if c.lies {
					data[0]++
				}
				p := play(l.world, l.receiver)
				time.Sleep(time.Second) // of virtual time, for identify
				go l.beginLeaf(p, data, c.first)
				l.get(root, c.within, c.copies)

				l.x.Stats() // waits for the loop
				if c.lies && !c.private && (len(banned) == 0 || <-banned != p.host.ID()) {
					t.Error("the liar is not banned")
				}
				if len(banned) > 0 {
					t.Error("a peer is banned without evidence")
				}
			})
		})
	}
}

// A server answers any offset, and never reads a leaf for a few bytes.
func TestResumeIsServedWithinTheLeaf(t *testing.T) {
	onBadLine(t, 20*time.Millisecond, func(l *badLine) {
		root := l.photo("one raw block")
		data := must.Get(l.theirs.Get(l.ctx, root)).RawData()
		p := play(l.world, l.sender(100*mbit))
		p.say(p.out, frame.Open{Channel: 1, Root: root}, frame.Request{Channel: 1, Ranges: []frame.Range{{Count: 1}}})
		hear[frame.Block](p)

		const last = photoSize - 16<<10
		for asked, want := range map[int]int{1: 1, last: last, photoSize - 1: last, block.SizeMax: last} {
			p.say(p.out, frame.Resume{Channel: 1, Offset: asked})
			if f := hear[frame.Part](p); f.Offset != want || f.Size != photoSize || !bytes.Equal(f.Data, data[want:]) {
				t.Errorf("offset %d: %d bytes at %d of %d", asked, len(f.Data), f.Offset, f.Size)
			}
		}
	})
}

func TestNodesResumeAfterALostConnection(t *testing.T) {
	onBadLine(t, 100*time.Millisecond, func(l *badLine) {
		put := func(n codec.Node) codec.Link {
			b := must.Get(block.New(n.Encode(), block.Prefix{Codec: cid.DagProtobuf}))
			must.Do(l.theirs.Put(l.ctx, b))
			return codec.Link{Cid: b.Cid()}
		}
		const depth = 60
		top := put(codec.Node{Type: codec.TypeDir})
		for i := range depth {
			leaf := put(codec.Node{Type: codec.TypeFile, Data: []byte{byte(i)}, HasSize: true, Size: 1})
			leaf.Name, top.Name = "a", "b"
			top = put(codec.Node{Type: codec.TypeDir, Data: make([]byte, photoSize/depth), Links: []codec.Link{leaf, top}})
		}

		l.start(exchange.Options{})
		sender := l.sender(mbit / 4)
		l.dial(sender)
		l.every(7*time.Second, func() {
			l.receiver.Network().ClosePeer(sender.ID())
			l.dial(sender)
		})
		l.get(top.Cid, 30*time.Second, 1.2)
	})
}

// A provider that has never answered has nothing under way, so there is no outage to sit out.
func TestMuteProviderIsGivenUp(t *testing.T) {
	forShapes(t, 50*time.Millisecond, func(l *badLine, root cid.Cid) {
		mute := l.host(mbit, mbit)
		for _, id := range exchange.Protocols() {
			mute.SetStreamHandler(id, func(s network.Stream) { io.Copy(io.Discard, s) })
		}
		l.start(exchange.Options{Finder: named{root, mute}})

		began := time.Now()
		o := <-fetching(l.ctx, l.x, root, root)
		if took := time.Since(began); !errors.Is(o.err, block.ErrNotFound) || took > 45*time.Second {
			l.t.Errorf("%v, after %v", o.err, took)
		}
	})
}

// On a congested line identify times out. The sender must not then be taken for one that speaks only bitswap.
func TestUnidentifiedSenderJoinsTheSwarm(t *testing.T) {
	onBadLine(t, 100*time.Millisecond, func(l *badLine) {
		root, sender := l.photo("three leaves"), l.sender(10*mbit)
		for _, h := range []host.Host{sender, l.receiver} {
			h.RemoveStreamHandler(identify.ID)
			h.RemoveStreamHandler(identify.IDPush)
		}
		l.start(exchange.Options{Finder: named{root, sender}})

		l.get(root, 5*time.Second, 1.05)
		if size := l.x.Stats().Swarm.BytesIn; size != photoSize {
			t.Errorf("%d bytes have come by the swarm protocol", size)
		}
	})
}
