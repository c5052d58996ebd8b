package swarm_test

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/skeleton"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// Two leaves of one peer share the download limit for half a minute, and end a moment apart. That moment must not
// become the time within which the next peer has to deliver.
func TestNoDoubtUnderLimit(t *testing.T) {
	const limit, size = 62_500, 1 << 20
	m, now, root := engine.New(engine.Options{}), time.Unix(0, 0), cidOf(9)
	channels, asked := map[peer.ID]uint32{}, map[peer.ID]bool{}
	var step func(any)
	step = func(e any) {
		var sent []peer.ID
		for _, a := range m.Step(now, e) {
			s, ok := a.(swarm.Send)
			if !ok {
				continue
			}
			sent = append(sent, s.Peer)
			for _, f := range s.Frames {
				switch f := f.(type) {
				case frame.Open:
					channels[s.Peer] = f.Channel
				case frame.Request:
					asked[s.Peer] = true
				case frame.Cancel:
					t.Fatalf("a leaf was taken back from the %s peer", string(s.Peer))
				}
			}
		}
		for _, p := range sent {
			step(swarm.Sent{Peer: p})
		}
	}
	offer := func(p peer.ID, ranges ...frame.Range) {
		step(swarm.Frames{Peer: p, Frames: []frame.Frame{frame.Have{Channel: channels[p], Ranges: ranges}}})
	}
	receive := func(p peer.ID, rate int, span time.Duration) {
		if !asked[p] {
			t.Fatalf("the %s peer was not asked", string(p))
		}
		for range span / (100 * ms) {
			now = now.Add(100 * ms)
			step(swarm.Receiving{Peer: p, Size: rate / 10})
			step(engine.Wake{})
		}
	}
	var leaves []block.Block
	index := swarm.Index{Nodes: 1}
	for i := range 3 {
		b, err := block.New(append(make([]byte, size-1), byte(i)), block.Prefix{})
		if err != nil {
			t.Fatal(err)
		}
		leaves, index.Leaves, index.Sizes = append(leaves, b), append(index.Leaves, b.Cid()), append(index.Sizes, -1)
	}
	step(engine.Limits{Down: limit})
	step(engine.Peer{Swarm: true, ID: "proven", RTT: 50 * ms})
	step(engine.Peer{Swarm: true, ID: "new", RTT: 50 * ms})
	step(fetch.DAG{Session: 1, Root: root})
	step(swarm.Loaded{Key: skeleton.Key{Root: root}, Index: index})
	offer("proven", frame.Range{First: 0, Count: 2})
	offer("new")
	for i, span := range []time.Duration{33 * time.Second, 300 * ms} {
		receive("proven", limit, span)
		step(swarm.Leaf{Peer: "proven", Channel: channels["proven"], Number: i, Block: leaves[i]})
	}
	offer("new", frame.Range{First: 2, Count: 1})
	receive("new", limit/2, 10*time.Second)
}
