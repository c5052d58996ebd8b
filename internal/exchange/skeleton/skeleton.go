// Package skeleton defines the DAG traversal that both ends of a transfer
// share: breadth first, in link order, without duplicates.
//
// The caller reads the blocks and tells a Walk whether the next one is an inner node or a leaf.
// A peer can thus send inner nodes without their CIDs: the receiver's Walk knows which CID
// comes next, and a mismatch is a protocol violation. Afterwards both ends number the leaves
// alike, so a few bytes can request thousands.
//
// Invariant: walks with the same root, stops and input are identical. A Walk's memory is
// bounded, and proportional to the links it has seen.
package skeleton

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
)

// Limits of a walk. A DAG beyond them is fetched in parts.
const (
	NodesMax  = 1 << 17
	LeavesMax = 1 << 18
	// SizeMax is how many bytes all nodes together may have.
	SizeMax = 256 << 20
)

// ErrTooLarge means a DAG beyond the limits of this package.
var ErrTooLarge = errors.New("DAG too large to walk at once")

// Walk is a walk under way. It is not safe for concurrent use.
type Walk struct {
	seen   map[string]struct{}
	queue  []cid.Cid // seen and not visited yet
	leaves []cid.Cid
	inner  []cid.Cid
	size   int
}

// New begins a walk at root. It leaves out the stops and everything below them.
func New(root cid.Cid, stops ...cid.Cid) *Walk {
	w := &Walk{seen: make(map[string]struct{})}
	if len(stops) == 2 && slices.Contains(stops, root) && slices.Contains(stops, emptyBlock()) && root != emptyBlock() {
		w.leaves = []cid.Cid{root}
	}
	for _, c := range stops {
		w.seen[c.KeyString()] = struct{}{}
	}
	w.enqueue(root)
	return w
}

// RootOnly returns the stops by which a walk has its root as its only leaf, whatever that links to. A peer that does not
// know this convention finds nothing to walk.
func RootOnly(root cid.Cid) []cid.Cid { return []cid.Cid{root, emptyBlock()} }

// emptyBlock returns the identity CID of no bytes, which as a stop could mean nothing else.
func emptyBlock() cid.Cid { return cid.NewCidV1(cid.Raw, []byte{multihash.IDENTITY, 0}) }

// enqueue queues c unless it was seen before. It skips an identity CID, which contains its block.
func (w *Walk) enqueue(c cid.Cid) {
	if c.Prefix().MhType == multihash.IDENTITY {
		return
	}
	if _, known := w.seen[c.KeyString()]; !known {
		w.seen[c.KeyString()] = struct{}{}
		w.queue = append(w.queue, c)
	}
}

// Next returns the block for the next call of Node or Leaf; ok is false when the walk is over. It passes raw blocks
// by itself, since they are always leaves.
func (w *Walk) Next() (c cid.Cid, ok bool) {
	for len(w.queue) > 0 {
		c = w.queue[0]
		if c.Type() != cid.Raw || len(w.leaves) == LeavesMax {
			return c, true
		}
		w.addLeaf(c)
	}
	return cid.Undef, false
}

// addLeaf numbers the next block as a leaf.
func (w *Walk) addLeaf(c cid.Cid) {
	w.leaves = append(w.leaves, c)
	w.queue = w.queue[1:]
}

// Node says that the next block has size bytes and these links.
func (w *Walk) Node(size int, links []cid.Cid) error {
	c, ok := w.Next()
	if !ok {
		return errOver
	}
	w.inner = append(w.inner, c)
	w.size += size
	if len(w.inner) > NodesMax || w.size > SizeMax || len(w.leaves)+len(w.queue)+len(links) > NodesMax+LeavesMax {
		return fmt.Errorf("walk %d nodes of %d bytes: %w", len(w.inner), w.size, ErrTooLarge)
	}
	w.queue = w.queue[1:]
	for _, c := range links {
		w.enqueue(c)
	}
	return nil
}

// Leaf says that the next block has no links, or none that matter.
func (w *Walk) Leaf() error {
	c, ok := w.Next()
	switch {
	case !ok:
		return errOver
	case len(w.leaves) == LeavesMax:
		return fmt.Errorf("walk %d leaves: %w", LeavesMax, ErrTooLarge)
	}
	w.addLeaf(c)
	return nil
}

// errOver means that Node or Leaf was called after the end of the walk.
var errOver = errors.New("walk DAG: no block remains")

// Leaves returns the leaves so far, indexed by number. The caller must not change them.
func (w *Walk) Leaves() []cid.Cid { return w.leaves }

// Inner returns the nodes visited so far. The caller must not change them.
func (w *Walk) Inner() []cid.Cid { return w.inner }

// Nodes is how many nodes were visited.
func (w *Walk) Nodes() int { return len(w.inner) }

// Size is how many bytes the visited nodes have.
func (w *Walk) Size() int { return w.size }
