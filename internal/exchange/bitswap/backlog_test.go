package bitswap_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
)

// TestBacklogIsBounded has peers ask for more than is ever looked up.
func TestBacklogIsBounded(t *testing.T) {
	m, s := engine.New(engine.Options{}), newSim(t, 12)
	var entries []bitswap.Entry
	for _, c := range s.blocks(70_000, 8) {
		entries = append(entries, bitswap.Entry{Cid: c})
	}
	for i := range 5 {
		p := peer.ID(fmt.Sprint(i))
		m.Step(s.Now(), engine.Peer{Bitswap: true, ID: p})
		m.Step(s.Now(), bitswap.Received{Peer: p, Entries: entries})
	}
	var kept []int
	for _, row := range m.Bitswap.Table() {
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
	m, now := engine.New(engine.Options{}), newSim(t, 13).Now()
	fetch := func(i int) block.Block {
		b, err := block.New(fmt.Append(nil, i), block.Prefix{Codec: cid.Raw})
		if err != nil {
			t.Fatal(err)
		}
		m.Step(now, fetch.Want{Session: 1, Cids: []cid.Cid{b.Cid()}})
		m.Step(now, engine.Peer{Bitswap: true, ID: "fast"})
		m.Step(now, bitswap.Received{Peer: "fast", Blocks: []block.Block{b}})
		m.Step(now, bitswap.Sent{Peer: "fast"})
		return b
	}
	m.Step(now, engine.Peer{Bitswap: true, ID: "slow"})
	first := fetch(0)
	m.Step(now, engine.Peer{ID: "slow"})
	for i := range 70_000 {
		fetch(1 + i)
	}
	m.Step(now, engine.Peer{Bitswap: true, ID: "slow"})
	m.Step(now, bitswap.Received{Peer: "slow", Blocks: []block.Block{first}})
	if s := m.Bitswap.Stats(); s.JunkBytes != 0 || s.DupBlocks != 1 {
		t.Errorf("%d bytes of junk, %d duplicates", s.JunkBytes, s.DupBlocks)
	}
}
