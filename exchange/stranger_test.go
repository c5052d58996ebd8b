package exchange_test

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// observer is a peer that records every message it gets, and answers none by itself.
type observer struct {
	w       *world
	host    host.Host
	to      peer.ID
	streams map[protocol.ID]network.Stream

	mu    sync.Mutex // guards the following fields
	raw   []byte
	lines []string // one for each frame, entry, presence and block
}

// observe connects an observer that speaks the protocols to h.
func observe(w *world, h host.Host, protocols ...protocol.ID) *observer {
	o := &observer{w: w, host: w.host(100*mbit, 100*mbit), to: h.ID(), streams: make(map[protocol.ID]network.Stream)}
	for _, id := range protocols {
		o.host.SetStreamHandler(id, func(s network.Stream) {
			defer s.Close()
			r := wire.NewReader(s)
			for n, err := r.Length(); err == nil; n, err = r.Length() {
				if buf, err := r.Bytes(n, nil); err == nil {
					o.record(id, buf)
				}
			}
		})
	}
	connect(w.t, o.host, h)
	time.Sleep(time.Second) // virtual, as in this whole file: the messages arrive
	return o
}

func (o *observer) record(id protocol.ID, buf []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.raw = append(o.raw, buf...)
	if id == frame.Protocol {
		f, err := frame.Decode(buf)
		o.lines = append(o.lines, fmt.Sprintf("%T %.100s %v", f, fmt.Sprint(f), err))
		return
	}
	m, err := wire.Decode(buf)
	if err != nil {
		o.w.t.Error(err)
	}
	if m.Full {
		o.lines = append(o.lines, fmt.Sprint("full wantlist of ", len(m.Entries)))
	}
	for _, e := range m.Entries {
		o.lines = append(o.lines, fmt.Sprint("entry ", e.Cid, e.Cancel))
	}
	for _, p := range m.Presences {
		o.lines = append(o.lines, fmt.Sprint("presence ", p))
	}
	for _, p := range m.Payloads {
		o.lines = append(o.lines, fmt.Sprintf("block %.8x", p.Data))
	}
}

// take waits a second, and returns what was recorded since the last call. Lines are sorted, since
// streams have no order among them.
func (o *observer) take() (lines []string, raw []byte) {
	time.Sleep(time.Second)
	o.mu.Lock()
	defer o.mu.Unlock()
	lines, raw, o.lines, o.raw = o.lines, o.raw, nil, nil
	slices.Sort(lines)
	return lines, raw
}

// names reports whether any of the CIDs was on the wire since the last take.
func (o *observer) names(cids ...cid.Cid) bool {
	_, raw := o.take()
	return slices.ContainsFunc(cids, func(c cid.Cid) bool { return bytes.Contains(raw, c.Hash()) })
}

func (o *observer) stream(id protocol.ID) network.Stream {
	if o.streams[id] == nil {
		s, err := o.host.NewStream(o.w.ctx, o.to, id)
		must.Succeed(o.w.t, err)
		o.streams[id] = s
	}
	return o.streams[id]
}

func (o *observer) send(id protocol.ID, m *wire.Message) {
	must.Succeed(o.w.t, wire.NewWriter(o.stream(id), string(id)).Write(m))
}

func (o *observer) say(f ...frame.Frame) {
	must.Succeed(o.w.t, frame.NewWriter(o.stream(frame.Protocol)).Write(f...))
}

// tree returns the blocks of a DAG with a root, two inner nodes and six leaves, breadth first.
func tree(w *world, p build.Profile) (blocks []block.Block) {
	store, data := blockstore.NewMem(), make([]byte, 12000)
	for i := range data {
		data[i] = byte(i % 251)
	}
	p.ChunkSize, p.LinksMax = 2000, 3
	l, err := build.File(w.ctx, store, bytes.NewReader(data), build.Options{Profile: p})
	must.Succeed(w.t, err)
	for todo := []cid.Cid{l.Cid}; len(todo) > 0; todo = todo[1:] {
		b, err := store.Get(w.ctx, todo[0])
		must.Succeed(w.t, err)
		blocks, todo = append(blocks, b), append(todo, leavesOf(w.t, store, todo[0])...)
	}
	if len(blocks) != 9 {
		w.t.Fatalf("%d blocks", len(blocks))
	}
	return blocks
}

// interrogation is a stranger's attempt to find some secret blocks of a tree.
type interrogation struct {
	profile build.Profile
	secret  []int // indexes into tree
	dialect protocol.ID
	late    bool // the secret blocks are stored after the stranger has asked
}

// run returns all that the stranger hears. The secret blocks are forbidden if present, and else absent.
func (q interrogation) run(t *testing.T, present bool) (transcript []string) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		blocks, store := tree(w, q.profile), blockstore.NewMem()
		h, friend := w.host(100*mbit, 100*mbit), w.host(100*mbit, 100*mbit)
		var secret []cid.Cid
		for i, b := range blocks {
			if slices.Contains(q.secret, i) {
				secret = append(secret, b.Cid())
			} else {
				must.Succeed(t, store.Put(w.ctx, b))
			}
		}
		o := exchange.Options{Store: store, Links: linksOf, Copier: &copier{Store: store}}
		if present {
			o.MayServe = func(p peer.ID, c cid.Cid) bool { return p == friend.ID() || !slices.Contains(secret, c) }
		}
		x := w.run(h, o)
		gain := func() {
			if present {
				must.Succeed(t, store.Put(w.ctx, blocks...))
				x.Announce(secret...)
			}
		}
		if !q.late {
			gain()
		}
		stranger := observe(w, h, q.dialect, frame.Protocol)
		transcript = q.ask(stranger, blocks, 1)
		gain()
		if present { // the friend leaves the DAG loaded
			got := blockstore.NewMem()
			y := w.run(friend, exchange.Options{Store: got, Links: linksOf})
			connect(t, friend, h)
			fetch(w.ctx, t, y, got, blocks[0].Cid())
		}
		x.Reconsider()
		time.Sleep(time.Second)
		transcript = append(transcript, q.ask(stranger, blocks, 2)...)
	})
	return transcript
}

func (q interrogation) ask(o *observer, blocks []block.Block, channel uint32) (transcript []string) {
	note := func() {
		lines, _ := o.take()
		// Allow and Idle follow the uplink's timers.
		transcript = append(transcript, slices.DeleteFunc(lines, func(s string) bool { return s[:10] == "frame.Idle" || s[:10] == "frame.Allo" })...)
	}
	for _, e := range []wire.Entry{{Have: true, SendDontHave: true}, {}, {SendDontHave: true}} {
		m := new(wire.Message)
		for _, b := range blocks {
			e.Cid = b.Cid()
			m.Entries = append(m.Entries, e)
		}
		o.send(q.dialect, m)
		note()
	}
	o.say(frame.Open{Channel: channel, Root: blocks[0].Cid(), Nodes: true, Credit: 1 << 20},
		frame.Open{Channel: channel + 10, Root: blocks[1].Cid(), Leaves: 77})
	note()
	o.say(frame.Request{Channel: channel, Ranges: []frame.Range{{First: 0, Count: 6}}})
	note()
	return transcript
}

// TestForbiddenIsAbsent: a stranger hears the same from a node that withholds blocks as from one
// that lacks them.
func TestForbiddenIsAbsent(t *testing.T) {
	all := []int{0, 1, 2, 3, 4, 5, 6, 7, 8}
	for name, q := range map[string]interrogation{
		"all":              {build.V1_2025, all, wire.Protocol120, false},
		"all, late":        {build.V1_2025, all, wire.Protocol120, true},
		"bitswap 1.1":      {build.V1_2025, all, wire.Protocol110, true},
		"bitswap 1.0":      {build.V0_2015, all, wire.Protocol100, false},
		"inner node":       {build.V1_2025, []int{1}, wire.Protocol120, false},
		"raw leaves":       {build.V1_2025, []int{4, 8}, wire.Protocol120, false},
		"raw leaves, late": {build.V1_2025, []int{4, 8}, wire.Protocol120, true},
		"dag-pb leaf":      {build.V0_2015, []int{4}, wire.Protocol120, false},
	} {
		t.Run(name, func(t *testing.T) {
			absent, forbidden := q.run(t, false), q.run(t, true)
			if len(absent) == 0 || !slices.Equal(absent, forbidden) {
				t.Errorf("absent:\n%q\nforbidden:\n%q", absent, forbidden)
			}
		})
	}
}

// TestNoInvitationForHiddenLeaves: a peer that has all the leaves it may see gets no Idle, which
// would tell it that there are more.
func TestNoInvitationForHiddenLeaves(t *testing.T) {
	inWorld(t, 20*time.Millisecond, func(w *world) {
		blocks, store, h := tree(w, build.V1_2025), blockstore.NewMem(), w.host(100*mbit, 100*mbit)
		must.Succeed(t, store.Put(w.ctx, blocks...))
		w.run(h, exchange.Options{Store: store, Links: linksOf, MayServe: func(_ peer.ID, c cid.Cid) bool { return c != blocks[8].Cid() }})
		stranger, shown := observe(w, h, frame.Protocol), []frame.Range{{First: 0, Count: 5}}
		stranger.say(frame.Open{Channel: 1, Root: blocks[0].Cid()})
		stranger.take()
		stranger.say(frame.Request{Channel: 1, Ranges: shown})
		stranger.take() // no invitation goes out while the leaves are unacknowledged
		stranger.say(frame.Got{Channel: 1, Ranges: shown})
		if lines, _ := stranger.take(); slices.Contains(lines, "frame.Idle {} <nil>") {
			t.Errorf("heard %q", lines)
		}
	})
}
