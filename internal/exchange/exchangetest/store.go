package exchangetest

import (
	"encoding/binary"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/engine"
	"github.com/p2pnode/p2pnode/internal/exchange/machine"
	"github.com/p2pnode/p2pnode/internal/exchange/swarm"
)

// How long a store takes.
const (
	lookTime  = 100 * time.Microsecond
	storeTime = time.Millisecond // also to load a DAG
)

// File is a DAG of one node and its leaves.
type File struct {
	Root   block.Block
	Leaves []block.Block
}

// Block makes a block unlike any other of the network. Its size is at least 8 bytes and at most 2 MiB.
func (w *Network) Block(size int) block.Block {
	w.blocks++
	data := make([]byte, max(size, 8))
	binary.LittleEndian.PutUint64(data, w.blocks<<20^w.seed)
	b, err := block.New(data, block.Prefix{Codec: cid.Raw, Hash: w.Hash})
	if err != nil {
		w.failf("make a block of %d bytes: %w", size, err)
	}
	return b
}

// File makes a file of size bytes.
func (w *Network) File(rootSize, size, leafSize int) *File {
	f := &File{Root: w.Block(rootSize)}
	for left := size; left > 0; left -= leafSize {
		f.Leaves = append(f.Leaves, w.Block(min(left, leafSize)))
	}
	w.files[f.Root.Cid()] = f
	return f
}

// Cids lists the root and then the leaves.
func (f *File) Cids() []cid.Cid {
	list := append(make([]cid.Cid, 0, 1+len(f.Leaves)), f.Root.Cid())
	for _, b := range f.Leaves {
		list = append(list, b.Cid())
	}
	return list
}

// Keep puts blocks in the store without telling the engine.
func (n *Node) Keep(blocks ...block.Block) {
	for _, b := range blocks {
		n.Store[b.Cid()] = b
	}
}

// KeepFile keeps all blocks of a file.
func (n *Node) KeepFile(f *File) {
	n.Keep(f.Root)
	n.Keep(f.Leaves...)
}

// Has reports whether the store has a block.
func (n *Node) Has(c cid.Cid) bool { return n.size(c) >= 0 }

// size returns the size of a stored block, or -1.
func (n *Node) size(c cid.Cid) int {
	if b, ok := n.Store[c]; ok {
		return b.Size()
	}
	return -1
}

// Load answers a swarm.Load from the store.
func (n *Node) Load(a swarm.Load) swarm.Loaded {
	root := a.Key.Root
	if a.Leaves == nil && !n.Has(root) {
		return swarm.Loaded{Key: a.Key, Err: block.ErrNotFound, Missing: root}
	}
	x := swarm.Index{Nodes: 1, Leaves: n.w.files[root].Cids()[1:]}
	for _, c := range x.Leaves {
		x.Sizes = append(x.Sizes, n.size(c))
	}
	return swarm.Loaded{Key: a.Key, Index: x}
}

// count tallies a block that has come over the line.
func (n *Node) count(b block.Block) {
	t := &n.w.Tally
	t.BytesIn += int64(b.Size())
	if n.Has(b.Cid()) {
		t.Duplicates++
		t.DupBytes += int64(b.Size())
	}
}

// deliver stores a block and hands it to the fetches. The engine hears of it once it is written.
func (n *Node) deliver(b block.Block) {
	if !n.Has(b.Cid()) {
		n.w.Tally.Delivered++
	}
	n.Keep(b)
	for _, f := range n.waitersOf(b.Cid()) {
		f.answer(b.Cid())
	}
	n.after(storeTime, func() { n.Step(engine.Held{Blocks: []machine.Sized{{Cid: b.Cid(), Size: b.Size()}}}) })
}
