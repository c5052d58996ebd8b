package swap_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
)

// TestBacklogIsBounded has peers ask for more than is ever looked up.
func TestBacklogIsBounded(t *testing.T) {
	m, s := swap.New(swap.Options{}), newSim(t, 12)
	var entries []swap.Entry
	for _, c := range s.blocks(70_000, 8) {
		entries = append(entries, swap.Entry{Cid: c})
	}
	for i := range 5 {
		p := peer.ID(fmt.Sprint(i))
		m.Step(s.Now(), swap.PeerUp{Peer: p})
		m.Step(s.Now(), swap.Received{Peer: p, Entries: entries})
	}
	var kept []int
	for _, row := range m.Table() {
		kept = append(kept, row.Wants)
	}
	if slices.Sort(kept); !slices.Equal(kept, []int{1024, 1 << 16, 1 << 16, 1 << 16, 1 << 16}) {
		t.Errorf("wants kept for each peer: %v", kept)
	}
	if err := m.Invariants(); err != nil {
		t.Error(err)
	}
}

// TestLateBlockInAFastFetch has a slow peer answer after more blocks than are remembered.
func TestLateBlockInAFastFetch(t *testing.T) {
	m, now := swap.New(swap.Options{}), newSim(t, 13).Now()
	fetch := func(i int) block.Block {
		b, err := block.New(fmt.Append(nil, i), block.Prefix{Codec: cid.Raw})
		if err != nil {
			t.Fatal(err)
		}
		m.Step(now, swap.Want{Session: 1, Cids: []cid.Cid{b.Cid()}})
		m.Step(now, swap.PeerUp{Peer: "fast"})
		m.Step(now, swap.Received{Peer: "fast", Blocks: []block.Block{b}})
		m.Step(now, swap.Sent{Peer: "fast"})
		return b
	}
	m.Step(now, swap.PeerUp{Peer: "slow"})
	first := fetch(0)
	m.Step(now, swap.PeerDown{Peer: "slow"})
	for i := range 70_000 {
		fetch(1 + i)
	}
	m.Step(now, swap.PeerUp{Peer: "slow"})
	m.Step(now, swap.Received{Peer: "slow", Blocks: []block.Block{first}})
	if s := m.Stats(); s.JunkBytes != 0 || s.DupBlocks != 1 {
		t.Errorf("%d bytes of junk, %d duplicates", s.JunkBytes, s.DupBlocks)
	}
}
