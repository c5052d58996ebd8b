package scenario

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// Kinds of liars.
const (
	kindSilent  = "silent"  // claims all leaves and sends true inner nodes, but never a leaf
	kindBusy    = "busy"    // the same, and promises each second that the victim's turn will come
	kindCorrupt = "corrupt" // sends true nodes, and wrong leaves
	kindMute    = "mute"    // accepts streams, and never answers
	kindDrip    = "drip"    // sends correct data, one byte at a time
	kindBomb    = "bomb"    // announces huge numbers of leaves and nodes, or sends wrong nodes
	kindShift   = "shift"   // calls a node a leaf, so that its victim numbers the leaves differently from honest peers
	kindSpoil   = "spoil"   // sends wrong beginnings and wrong ends of leaves, to be joined with the bytes of honest peers
	kindStub    = "stub"    // answers each request at once, with a part that continues nothing
	kindForge   = "forge"   // poses as a reader, and sends wrong slices
	kindGap     = "gap"     // poses as a reader, and sends slices that never reach the victim's tail
	kindTease   = "tease"   // poses as a reader, announces only tails, and falls silent after one true slice of each pull

	kindMisdescribe = "misdescribe" // describes other leaves than those asked for, to a victim that updates a file
	kindMispatch    = "mispatch"    // describes truly, and sends wrong patches
)

func liarKinds() []string {
	return []string{
		kindSilent, kindBusy, kindCorrupt, kindMute, kindDrip, kindBomb, kindShift, kindSpoil, kindStub, kindForge, kindGap, kindTease,
		kindMisdescribe, kindMispatch,
	}
}

const (
	dripEvery  = 500 * time.Millisecond
	busyEvery  = time.Second
	teaseEvery = 100 * time.Millisecond
	// bombLeaves is the number of leaves that a bomb announces: the most that a frame can express.
	bombLeaves = 1 << 29
)

// lie is the complete DAG that the liars pretend to serve.
type lie struct {
	root   cid.Cid
	items  []frame.Item // the nodes, in the order of the walk
	leaves []block.Block
	blocks map[cid.Cid]block.Block
}

// newLie arranges a DAG's blocks as the swarm protocol orders them: the inner nodes, and then the leaves by number. The
// liars need that to answer like real providers.
func newLie(root cid.Cid, blocks []block.Block) (*lie, error) {
	l := &lie{root: root, blocks: make(map[cid.Cid]block.Block)}
	for _, b := range blocks {
		l.blocks[b.Cid()] = b
	}
	walk := skeleton.New(root)
	for c, more := walk.Next(); more; c, more = walk.Next() {
		links, err := codec.Links(l.blocks[c])
		if err != nil {
			return nil, fmt.Errorf("walk %s: %w", root, err)
		}
		cids := make([]cid.Cid, len(links))
		for i, link := range links {
			cids[i] = link.Cid
		}
		if err := walk.Node(l.blocks[c].Size(), cids); err != nil {
			return nil, fmt.Errorf("walk %s: %w", root, err)
		}
		l.items = append(l.items, frame.Item{Data: l.blocks[c].RawData()})
	}
	for _, c := range walk.Leaves() {
		l.leaves = append(l.leaves, l.blocks[c])
	}
	return l, nil
}

// falseProvider is a guest that lies in one way.
type falseProvider struct {
	adversary
	lie    *lie
	kind   string
	number int  // its index, which selects a variant of its kind
	swarm  bool // it speaks the swarm protocol too

	mu      sync.Mutex // guards victims
	victims map[peer.ID]*victim
}

// victim is a peer that is lied to.
type victim struct {
	id            peer.ID
	control, data chan []frame.Frame // to be written, each on a stream of its own

	mu      sync.Mutex // guards the following
	drips   bool       // a goroutine is dripping
	channel uint32     // the latest that the victim has opened; 0 before the first
}

// open starts the provider as a guest.
func (c *falseProvider) open(ctx context.Context, s sim.Seat) (sim.Guest, error) {
	ctx, err := c.start(ctx, s)
	if err != nil {
		return nil, err
	}
	c.victims = make(map[peer.ID]*victim)
	c.listen(ctx, wire.Protocol120, func(v *victim, buf []byte) error {
		m, err := wire.Decode(buf)
		if err == nil {
			c.asked(ctx, v, m.Entries)
		}
		return err
	})
	if c.swarm {
		c.listen(ctx, frame.Protocol, func(v *victim, buf []byte) error {
			f, err := frame.Decode(buf)
			switch f := f.(type) {
			case frame.Open:
				c.opened(ctx, v, f)
			case frame.Request:
				c.requested(ctx, v, f)
			case frame.Resume:
				c.answer(ctx, v, wanted{channel: f.Channel, number: f.Number, offset: f.Offset})
			case frame.Describe:
				c.describe(ctx, v, f)
			case frame.Fill:
				c.patch(ctx, v, f)
			case frame.Pull:
				c.answer(ctx, v, wanted{channel: f.Channel, number: f.Number, tail: f.Tail})
			}
			return err
		})
	}
	return c, nil
}

// listen calls take with each length-prefixed message that arrives on a protocol.
func (c *falseProvider) listen(ctx context.Context, id protocol.ID, take func(*victim, []byte) error) {
	c.serve(ctx, id, func(s network.Stream) {
		from, v := wire.NewReader(s), c.victim(ctx, s.Conn().RemotePeer())
		for {
			n, err := from.Length()
			if err != nil {
				return
			}
			buf, err := from.Bytes(n, nil)
			if err != nil || take(v, buf) != nil {
				return
			}
		}
	})
}

func (c *falseProvider) victim(ctx context.Context, id peer.ID) *victim {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.victims[id]
	if v == nil {
		v = &victim{id: id, control: make(chan []frame.Frame), data: make(chan []frame.Frame)}
		c.victims[id] = v
		for _, queue := range []chan []frame.Frame{v.control, v.data} {
			c.tasks.Go(func() { c.write(ctx, v, queue) })
		}
	}
	return v
}

// write writes frames, on a new stream when one has broken.
func (c *falseProvider) write(ctx context.Context, v *victim, queue chan []frame.Frame) {
	var to *frame.Writer
	for frames := range notify.Each(ctx, queue) {
		if to == nil {
			s := c.stream(ctx, v, frame.Protocol)
			if s == nil {
				continue
			}
			to = frame.NewWriter(s)
		}
		if to.Write(frames...) != nil {
			to = nil
		}
	}
}

// stream opens a stream to a victim, or returns nil if it is no longer connected.
func (c *falseProvider) stream(ctx context.Context, v *victim, id protocol.ID) network.Stream {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "liar"), sayTimeMax)
	defer cancel()
	s, err := c.host.NewStream(ctx, v.id, id)
	if err != nil {
		return nil
	}
	return s
}

// say queues frames for writing: control frames on one stream, and data on another.
func (c *falseProvider) say(ctx context.Context, v *victim, frames ...frame.Frame) {
	queue := v.control
	switch frames[0].(type) {
	case frame.Nodes, frame.Index, frame.Block, frame.Part, frame.Slice, frame.Pieces, frame.Patch:
		queue = v.data
	}
	select {
	case queue <- frames:
	case <-ctx.Done():
	}
}

// drip sends a message one byte at a time, unless it is already dripping one to this victim.
func (c *falseProvider) drip(ctx context.Context, v *victim, id protocol.ID, write func(io.Writer) error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var b bytes.Buffer
	if v.drips || write(&b) != nil {
		return
	}
	v.drips = true
	c.tasks.Go(func() {
		s := c.stream(ctx, v, id)
		for s != nil && b.Len() > 0 && pauseFor(ctx, dripEvery) {
			if _, err := s.Write(b.Next(1)); err != nil {
				break
			}
		}
		v.mu.Lock()
		v.drips = false
		v.mu.Unlock()
	})
}

// all returns the range of all leaves.
func (c *falseProvider) all() []frame.Range { return []frame.Range{{Count: len(c.lie.leaves)}} }

// opened answers an Open.
func (c *falseProvider) opened(ctx context.Context, v *victim, f frame.Open) {
	if !f.Root.Equals(c.lie.root) || c.kind == kindMute {
		return
	}
	if c.kind == kindBomb {
		c.bomb(ctx, v, f)
		return
	}
	if liesAboutDeltas(c.kind) {
		c.say(ctx, v, frame.Features{Deltas: true})
	}
	if c.posesAsReader() {
		f.Credit = 0 // a pushed leaf is not pulled
	}

	pushed := 0
	switch {
	case !f.Nodes:
	case c.kind == kindShift:
		c.shift(ctx, v, f)
		return
	case c.kind == kindDrip:
		c.drip(ctx, v, frame.Protocol, func(w io.Writer) error {
			return frame.NewWriter(w).Write(frame.Nodes{Channel: f.Channel, Items: c.lie.items[:1]})
		})
	default:
		for _, item := range c.lie.items {
			c.say(ctx, v, frame.Nodes{Channel: f.Channel, Items: []frame.Item{item}})
		}
		for size := 0; pushed < len(c.lie.leaves) && size+c.lie.leaves[pushed].Size() <= f.Credit; pushed++ {
			size += c.lie.leaves[pushed].Size()
		}
		c.say(ctx, v, frame.Index{Channel: f.Channel, Nodes: len(c.lie.items), Leaves: len(c.lie.leaves), Pushed: pushed})
	}

	have := frame.Have{Channel: f.Channel, Ranges: c.all()}
	if c.kind == kindTease {
		have.Ranges = nil
	}
	c.say(ctx, v, have)
	if isFirst := v.setChannel(f.Channel) == 0; isFirst {
		c.greet(ctx, v)
	}
	c.requested(ctx, v, frame.Request{Channel: f.Channel, Ranges: []frame.Range{{Count: pushed}}})
}

// setChannel records the victim's latest channel, and returns the one before.
func (v *victim) setChannel(channel uint32) (old uint32) {
	v.mu.Lock()
	defer v.mu.Unlock()
	old, v.channel = v.channel, channel
	return old
}

func (v *victim) latestChannel() uint32 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.channel
}

// greet begins what the liar tells a victim unasked.
func (c *falseProvider) greet(ctx context.Context, v *victim) {
	if c.posesAsReader() {
		c.say(ctx, v, frame.Open{Channel: 1, Root: c.lie.root})
	}

	switch c.kind {
	case kindBusy: // other peers are served first
		c.tasks.Go(func() {
			for pauseFor(ctx, busyEvery) {
				c.say(ctx, v, frame.Allow{Size: 1 << 20})
			}
		})
	case kindTease:
		c.tasks.Go(func() {
			for pauseFor(ctx, teaseEvery) {
				c.announceTails(ctx, v, v.latestChannel())
			}
		})
	}
}

// shift passes the root off as the DAG's only leaf.
func (c *falseProvider) shift(ctx context.Context, v *victim, f frame.Open) {
	c.say(ctx, v, frame.Nodes{Channel: f.Channel, Items: []frame.Item{{Leaves: 1}}}, frame.Index{Channel: f.Channel, Leaves: 1})
	c.say(ctx, v, frame.Have{Channel: f.Channel, Ranges: []frame.Range{{Count: 1}}})
}

// bomb announces an impossible DAG. The provider's number selects one of four variants.
func (c *falseProvider) bomb(ctx context.Context, v *victim, f frame.Open) {
	c.say(ctx, v, frame.Have{Channel: f.Channel, Ranges: []frame.Range{{Count: bombLeaves}}})
	if !f.Nodes {
		return
	}
	root := c.lie.items[0]
	switch c.number % 4 {
	case 0:
		c.say(ctx, v, frame.Nodes{Channel: f.Channel, Items: []frame.Item{root, {Leaves: bombLeaves}}})
	case 1:
		c.say(ctx, v, frame.Nodes{Channel: f.Channel, Items: slices.Repeat([]frame.Item{root}, 100)})
	case 2:
		c.say(ctx, v, frame.Nodes{Channel: f.Channel, Items: []frame.Item{{Data: []byte("another node")}}})
	case 3:
		c.say(ctx, v, frame.Nodes{Channel: f.Channel, Items: []frame.Item{root}},
			frame.Index{Channel: f.Channel, Nodes: bombLeaves, Leaves: bombLeaves, Pushed: bombLeaves})
	}
}

// requested answers a Request.
func (c *falseProvider) requested(ctx context.Context, v *victim, f frame.Request) {
	for _, r := range f.Ranges {
		for i := r.First; i < r.First+r.Count; i++ {
			c.answer(ctx, v, wanted{channel: f.Channel, number: i})
		}
	}
}

// answer lies about one leaf.
func (c *falseProvider) answer(ctx context.Context, v *victim, w wanted) {
	if w.number >= len(c.lie.leaves) {
		return
	}

	leaf := c.lie.leaves[w.number]
	switch c.kind {
	case kindCorrupt:
		c.say(ctx, v, frame.Block{Channel: w.channel, Number: w.number, Data: make([]byte, leaf.Size())})
	case kindDrip:
		c.drip(ctx, v, frame.Protocol, func(to io.Writer) error {
			return frame.NewWriter(to).Write(frame.Block{Channel: w.channel, Number: w.number, Data: leaf.RawData()})
		})
	case kindSpoil:
		c.spoil(ctx, v, w)
	case kindStub:
		c.say(ctx, v, c.lie.stub(w))
	case kindForge, kindGap, kindTease:
		c.sendSlices(ctx, v, w)
	}
}

// asked answers wants of bitswap.
func (c *falseProvider) asked(ctx context.Context, v *victim, entries []wire.Entry) {
	if c.kind == kindMute {
		return
	}
	said := &wire.Message{}
	for _, e := range entries {
		b, known := c.lie.blocks[e.Cid]
		have := wire.Presence{Cid: e.Cid, Have: known && c.kind != kindBomb}
		switch {
		case e.Cancel:
		case e.Have || !have.Have || c.kind == kindSilent || c.kind == kindBusy:
			said.Presences = append(said.Presences, have)
		case c.kind == kindCorrupt:
			said.Payloads = append(said.Payloads, wire.Payload{Prefix: e.Cid.Prefix(), Data: make([]byte, b.Size())})
		case c.kind == kindDrip:
			c.drip(ctx, v, wire.Protocol120, func(w io.Writer) error {
				return wire.NewWriter(w, wire.Protocol120).Write(&wire.Message{Payloads: []wire.Payload{wire.PayloadOf(b)}})
			})
		}
	}
	if said.Empty() {
		return
	}
	c.tasks.Go(func() {
		if s := c.stream(ctx, v, wire.Protocol120); s != nil {
			sendAndClose(s, said)
		}
	})
}

// sendAndClose ends a stream with one Bitswap message.
func sendAndClose(s network.Stream, m *wire.Message) {
	if wire.NewWriter(s, wire.Protocol120).Write(m) != nil {
		s.Reset()
		return
	}
	s.Close()
}
