package bitswap_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/exchangetest"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// guest plays the peer "g", which speaks only bitswap, and keeps the node's wantlist as boxo does.
type guest struct {
	*sim
	n     *exchangetest.Node
	wants map[cid.Cid]bool // whether the block itself is wanted
	told  []cid.Cid        // by HAVEs
}

func newGuest(t *testing.T, seed uint64) *guest {
	g := &guest{sim: newSim(t, seed), wants: make(map[cid.Cid]bool)}
	g.n = g.Add(exchangetest.Options{})
	g.n.Do = g.do
	g.step(engine.Peer{Bitswap: true, ID: "g"})
	return g
}

func (g *guest) do(action any) {
	switch a := action.(type) {
	case bitswap.Send:
		g.take(a)
		g.After(0, func() { g.n.Step(bitswap.Sent{Peer: "g"}) })
	case swarm.Send:
		g.After(0, func() { g.n.Step(swarm.Sent{Peer: a.Peer}) })
	case swarm.Load, fetch.Deliver:
		g.n.Carry(a)
	}
}

func (g *guest) take(a bitswap.Send) {
	if a.Full {
		clear(g.wants)
	}
	for _, e := range a.Entries {
		if e.Cancel {
			delete(g.wants, e.Cid)
		} else {
			g.wants[e.Cid] = g.wants[e.Cid] || !e.Have
		}
	}
	g.told = append(g.told, a.Haves...)
}

// step gives the node events, and lets the messages after each of them pass.
func (g *guest) step(events ...any) {
	for _, e := range events {
		g.n.Step(e)
		g.Run(5*time.Millisecond, nil)
	}
}

// download begins a session for a file, of which a swarm peer without leaves makes a swarm.
func (g *guest) download(session uint32, f *exchangetest.File) {
	g.n.Keep(f.Root)
	g.step(
		engine.Peer{Swarm: true, ID: "reader"},
		fetch.DAG{Session: uint64(session), Root: f.Root.Cid()},
		swarm.Frames{Peer: "reader", Frames: []frame.Frame{frame.Open{Channel: session, Root: f.Root.Cid()}}})
}

// has answers the peer's entry for a block.
func (g *guest) has(b block.Block) {
	e := bitswap.Received{Peer: "g", Haves: []cid.Cid{b.Cid()}}
	if g.wants[b.Cid()] {
		e = bitswap.Received{Peer: "g", Blocks: []block.Block{b}}
	}
	delete(g.wants, b.Cid())
	g.step(e)
}

// lacks answers with DONT_HAVE. The entry stays, so that a HAVE can follow.
func (g *guest) lacks(b block.Block) {
	g.wants[b.Cid()] = false
	g.step(bitswap.Received{Peer: "g", DontHaves: []cid.Cid{b.Cid()}})
}

func (g *guest) keeps(b block.Block) bool {
	_, ok := g.wants[b.Cid()]
	return ok
}

func TestAnEntryLastsUntilItsLastInterestEnds(t *testing.T) {
	for _, askEndsFirst := range []bool{true, false} {
		g := newGuest(t, 1)
		b := g.Block(100)
		ends := []any{fetch.Close{Session: 1}, bitswap.EndAsk{Peer: "g", Cid: b.Cid()}}
		if askEndsFirst {
			slices.Reverse(ends)
		}

		g.step(bitswap.Ask{Peer: "g", Cid: b.Cid()}, fetch.Want{Session: 1, Cids: []cid.Cid{b.Cid()}}, ends[0])
		if !g.keeps(b) {
			t.Errorf("%T has cancelled the other's entry", ends[0])
		}
		clear(g.wants)
		g.step(bitswap.Resend{Peer: "g"})
		if !g.keeps(b) || g.wants[b.Cid()] != askEndsFirst {
			t.Errorf("after %T the full wantlist is %v", ends[0], g.wants)
		}
		g.step(ends[1])
		if g.keeps(b) {
			t.Errorf("after %T the peer keeps an entry that nobody needs", ends[1])
		}
	}
}

func TestAPeerOutsideTheSwarmIsProbed(t *testing.T) {
	g := newGuest(t, 1)
	file := g.File(100, 100*1000, 1000)
	g.download(1, file)
	first := len(g.wants)
	if first == 0 || first >= len(file.Leaves) || slices.Contains(slices.Collect(maps.Values(g.wants)), true) {
		t.Fatalf("the first entries are %v, want WANT_HAVEs for some leaves", g.wants)
	}

	leaf := file.Leaves[0]
	g.has(leaf)
	if !g.wants[leaf.Cid()] || len(g.wants) <= first+1 {
		t.Errorf("after a HAVE: requested %t, with %d entries; want a request and more probes", g.wants[leaf.Cid()], len(g.wants))
	}
	g.lacks(leaf)
	if g.wants[leaf.Cid()] {
		t.Error("a leaf is requested again after its DONT_HAVE")
	}

	// The peer gets a leaf later, and lacks another that arrives here.
	late, lacked := file.Leaves[1], file.Leaves[2]
	g.lacks(late)
	g.lacks(lacked)
	g.has(late)
	g.has(late)
	g.n.Carry(fetch.Deliver{Block: lacked})
	g.step(engine.Wake{})
	if !g.n.Has(late.Cid()) || !slices.Equal(g.told, []cid.Cid{lacked.Cid()}) || g.keeps(lacked) {
		t.Errorf("got the late leaf: %t; announced %v; the stored leaf is still probed: %t", g.n.Has(late.Cid()), g.told, g.keeps(lacked))
	}
}

// Two DAGs have the same leaves, and so share their entries. Whatever the peer answers, the end of one download takes
// nothing from the other, and the end of both leaves no entry.
func TestDownloadsShareAWantlist(t *testing.T) {
	for seed := range uint64(40) {
		g := newGuest(t, seed)
		one, other := g.File(100, 24*1000, 1000), g.File(100, 0, 1)
		other.Leaves = one.Leaves
		g.download(1, one)
		g.download(2, other)

		for range g.Rand.IntN(30) {
			switch b := one.Leaves[g.Rand.IntN(len(one.Leaves))]; {
			case !g.keeps(b):
			case g.Rand.IntN(3) == 0 && !g.wants[b.Cid()]:
				g.lacks(b)
			default:
				g.has(b)
			}
		}
		closed, resends, finishes := 1+seed%2, seed%4 < 2, seed%8 < 4
		g.step(fetch.Close{Session: closed})
		if resends {
			clear(g.wants)
			g.step(bitswap.Resend{Peer: "g"})
		}
		for finishes && slices.ContainsFunc(one.Leaves, g.keeps) {
			g.has(one.Leaves[slices.IndexFunc(one.Leaves, g.keeps)])
		}
		if missing := slices.DeleteFunc(one.Cids(), g.n.Has); finishes && len(missing) > 0 {
			t.Errorf("seed %d: the peer has answered all its entries, and %d leaves are missing", seed, len(missing))
		}

		g.step(fetch.Close{Session: 3 - closed})
		if len(g.wants) > 0 {
			t.Errorf("seed %d: the peer keeps %d entries", seed, len(g.wants))
		}
	}
}

// Boxo would drop the entries beyond its limit without a word.
func TestWantsWaitForRoomInAWantlist(t *testing.T) {
	const boxoKeeps = 1024
	g := newGuest(t, 1)
	g.CheckEvery = 0
	blocks := make(map[cid.Cid]block.Block)
	want := fetch.Want{Session: 1}
	for range 5 * boxoKeeps {
		b := g.Block(8)
		blocks[b.Cid()], want.Cids = b, append(want.Cids, b.Cid())
	}
	g.step(want)

	most := 0
	for len(g.wants) > 0 {
		most = max(most, len(g.wants))
		answer := bitswap.Received{Peer: "g"}
		for _, c := range want.Cids {
			if g.keeps(blocks[c]) {
				answer.Blocks = append(answer.Blocks, blocks[c])
			}
		}
		clear(g.wants)
		g.step(answer)
	}
	if len(g.n.Store) != len(blocks) || most > boxoKeeps || most < boxoKeeps/2 {
		t.Errorf("%d of %d blocks have come, with up to %d entries at a time", len(g.n.Store), len(blocks), most)
	}
}

// A peer keeps an entry for a block that it lacks, and answers again when it gets the block. If that answer crosses a
// repetition of the entry, the block comes twice.
func TestABlockThatAnswersAKeptEntryAndItsRepetitionIsNoJunk(t *testing.T) {
	g := newGuest(t, 1)
	b := g.Block(100)
	g.step(bitswap.Ask{Peer: "g", Cid: b.Cid()})
	g.lacks(b)
	g.step(fetch.Want{Session: 1, Cids: []cid.Cid{b.Cid()}})

	answer := bitswap.Received{Peer: "g", Blocks: []block.Block{b}}
	g.step(answer, bitswap.EndAsk{Peer: "g", Cid: b.Cid()}, answer)
	if s := g.n.Bitswap.Stats(); s.WantsOut != 2 || s.JunkBytes != 0 || s.DupBlocks != 1 {
		t.Errorf("%d wants, %d bytes of junk and %d duplicates, want 2, 0 and 1", s.WantsOut, s.JunkBytes, s.DupBlocks)
	}
}
