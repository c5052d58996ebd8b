package exchange

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// oneDAG is a DAG of which all leaves are needed, or are here.
type oneDAG struct {
	root   cid.Cid
	blocks []block.Block
	leaves []cid.Cid
	needed bool
}

func newDAG(t *testing.T, n int, needed bool) *oneDAG {
	x := &oneDAG{needed: needed}
	for i := range n + 1 {
		b, err := block.New(fmt.Append(nil, i), block.Prefix{Codec: cid.Raw})
		if err != nil {
			t.Fatal(err)
		}
		x.blocks, x.leaves = append(x.blocks, b), append(x.leaves, b.Cid())
	}
	x.root, x.leaves = x.leaves[n], x.leaves[:n]
	return x
}

func (x *oneDAG) Leaves(swarm.Key) []cid.Cid { return x.leaves }
func (x *oneDAG) Needs(swarm.Key, int) bool  { return x.needed }
func (x *oneDAG) Number(_ swarm.Key, leaf cid.Cid) (int, bool) {
	i := slices.Index(x.leaves, leaf)
	return i, i >= 0
}

// TestBitswapPeerIsAsked: what is said to a bitswap peer in frames is said in bitswap, and its answers are
// frames.
func TestBitswapPeerIsAsked(t *testing.T) {
	x := newDAG(t, 100, true)
	bp := newBitswapPeer("g", 1)
	entries, _, answers := bp.toBitswap([]frame.Frame{frame.Open{Channel: 7, Root: x.root, Leaves: 100}}, x)
	if len(entries) != probesStart || !entries[0].Have || len(answers) != 1 {
		t.Fatalf("an Open is %d entries, answered by %v", len(entries), answers)
	}
	frames, entries := bp.toFrames(x.leaves[:2], x.leaves[2:4], x)
	if len(frames) != 2 || len(entries) != 2*probesGain+2 {
		t.Errorf("two HAVEs are %v, and then %d questions are asked", frames, len(entries))
	}
	entries, _, _ = bp.toBitswap([]frame.Frame{frame.Request{Channel: 7, Ranges: []frame.Range{{First: 0, Count: 2}}}}, x)
	blocks := slices.DeleteFunc(slices.Clone(entries), func(e swap.Entry) bool { return e.Have })
	if len(blocks) != 2 || blocks[0].Cid != x.leaves[0] || blocks[1].Cid != x.leaves[1] {
		t.Fatalf("a Request for two leaves is %v", blocks)
	}
	if frames, _ = bp.toFrames(nil, x.leaves[1:2], x); len(frames) != 1 || frames[0].(frame.Miss).Reason != frame.MissGone {
		t.Errorf("DONT_HAVE of what was requested is %v", frames)
	}
	if frames, _ = bp.toFrames(x.leaves[1:3], nil, x); len(frames) != 2 {
		t.Errorf("two HAVEs after DONT_HAVE are %v", frames)
	}
	_, haves, _ := bp.toBitswap([]frame.Frame{frame.Got{Channel: 7, Ranges: []frame.Range{{First: 3, Count: 2}}}}, x)
	if len(haves) != 1 || haves[0] != x.leaves[3] {
		t.Errorf("told %v, want the leaf that it has said to lack", haves)
	}
	entries, _, answers = bp.toBitswap([]frame.Frame{frame.Cancel{Channel: 7, Ranges: []frame.Range{{First: 0, Count: 1}}}}, x)
	if len(entries) != 1 || !entries[0].Cancel || len(answers) != 1 || answers[0].(frame.Miss).Reason != frame.MissCancelled {
		t.Errorf("a Cancel is %v, answered by %v", entries, answers)
	}
	if channel, i, ok := bp.leaf(x.blocks[0], x); !ok || channel != 7 || i != 0 {
		t.Errorf("what comes though it was cancelled is leaf %d of channel %d, %v", i, channel, ok)
	}
	if _, _, ok := bp.leaf(x.blocks[0], x); ok {
		t.Error("the same leaf is taken twice")
	}
	if _, _, ok := bp.leaf(x.blocks[99], x); ok {
		t.Error("a leaf is taken that was not asked for")
	}
	if bp.toBitswap([]frame.Frame{frame.Close{Channel: 7}}, x); len(bp.outstanding()) > 0 {
		t.Errorf("after Close it is still asked %d questions", len(bp.outstanding()))
	}
}

// TestBitswapPeerQuestions: whatever is said, what the bitswap peer believes to be asked is what is
// outstanding, and no more than its limits.
func TestBitswapPeerQuestions(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 3))
		x := newDAG(t, 100, true)
		bp := newBitswapPeer("g", seed)
		asked := make(map[cid.Cid]bool) // that the bitswap peer knows of: whether for the block
		apply := func(entries []swap.Entry) {
			for _, e := range entries {
				if e.Cancel {
					delete(asked, e.Cid)
				} else {
					asked[e.Cid] = !e.Have
				}
			}
		}
		entries, _, _ := bp.toBitswap([]frame.Frame{frame.Open{Channel: 1, Root: x.root}}, x)
		apply(entries)
		for range 300 {
			one, entries := one(rng.IntN(100)), []swap.Entry(nil)
			c := x.leaves[one[0].First]
			switch rng.IntN(6) {
			case 0:
				entries, _, _ = bp.toBitswap([]frame.Frame{frame.Request{Channel: 1, Ranges: one}}, x)
			case 1:
				entries, _, _ = bp.toBitswap([]frame.Frame{frame.Cancel{Channel: 1, Ranges: one}}, x)
			case 2:
				entries, _, _ = bp.toBitswap([]frame.Frame{frame.Got{Channel: 1, Ranges: one}}, x)
			case 3:
				if block, known := asked[c]; known && !block {
					delete(asked, c)
				}
				_, entries = bp.toFrames([]cid.Cid{c}, nil, x)
			case 5:
				if _, known := asked[c]; known {
					asked[c] = false // it keeps it in mind, to say so when it has it
					_, entries = bp.toFrames(nil, []cid.Cid{c}, x)
				}
			case 4:
				delete(asked, c)
				bp.leaf(x.blocks[one[0].First], x)
				entries = nil
			}
			apply(entries)
			out := bp.outstanding()
			if len(out) != len(asked) {
				t.Fatalf("seed %d: %d are outstanding, the bitswap peer knows of %d", seed, len(out), len(asked))
			}
			for _, e := range out {
				if block, known := asked[e.Cid]; !known || block == e.Have {
					t.Fatalf("seed %d: %v is outstanding, the bitswap peer knows of it: %v", seed, e, known)
				}
			}
		}
	}
}

// TestBitswapPeerKeeps: a bitswap peer has one list of wants: what others take back, or replace, does not
// take back what the swarm asks.
func TestBitswapPeerKeeps(t *testing.T) {
	x := newDAG(t, 10, true)
	bp := newBitswapPeer("g", 1)
	bp.toBitswap([]frame.Frame{
		frame.Open{Channel: 7, Root: x.root, Leaves: 10}, frame.Open{Channel: 8, Root: x.root, Leaves: 10},
		frame.Request{Channel: 7, Ranges: one(2)},
	}, x)
	cancels := func(list ...int) (entries []swap.Entry) {
		for _, i := range list {
			entries = append(entries, swap.Entry{Cid: x.leaves[i], Cancel: true})
		}
		return entries
	}
	if list := bp.preserveEntries(cancels(1, 2), false, x); !list[0].Have || list[0].Cancel || list[1].Have || list[1].Cancel {
		t.Errorf("cancels of what is asked are sent as %v", list)
	}
	if list := bp.preserveEntries(nil, true, x); len(list) != 20 {
		t.Errorf("a full wantlist has %d entries", len(list))
	}
	if entries, _, _ := bp.toBitswap([]frame.Frame{frame.Close{Channel: 7}}, &oneDAG{}); len(entries) != 10 {
		t.Errorf("Close of a channel of a DAG that is forgotten takes back %d entries", len(entries))
	}
	if list := bp.preserveEntries(cancels(3), false, x); !list[0].Have || list[0].Cancel {
		t.Errorf("a cancel of what the other channel asks is sent as %v", list)
	}
	if list := bp.cancelAll(); len(list) != 10 || !list[0].Cancel {
		t.Errorf("all is taken back by %v", list)
	}
	bp.toBitswap([]frame.Frame{frame.Close{Channel: 8}}, x)
	if list := bp.preserveEntries(cancels(3), false, x); !list[0].Cancel {
		t.Errorf("a cancel of what nobody asks is sent as %v", list)
	}
}
