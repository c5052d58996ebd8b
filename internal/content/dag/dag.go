// Package dag walks the blocks of a DAG. Collection, access labels, backup, verification and doctor all use its
// [Walker], so they agree on which blocks a root reaches.
//
// The rules:
//   - A raw block is never read, since it has no links.
//   - An inline block is taken from its CID and followed. It is visited once for each link, and no [Set] holds it.
//   - A missing, invalid or opaque block is visited with its [State] and has no links. The visitor may end the walk.
//   - An in-place block is a leaf, so an unplugged disk hides no links.
//   - Any other error of the store ends the walk, because links may be hidden.
package dag

import (
	"context"
	"errors"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// ErrInPlace is matched by a store's error for a leaf whose file cannot be read.
var ErrInPlace = errors.New("the block lies in a file")

// State says what a walk has found at a CID.
type State int

// The states.
const (
	Stored State = iota // or raw, and not looked for
	Inline
	InPlace // only a user's file holds it
	Missing // or damaged
	Invalid // no block can have this CID
	Opaque  // stored, but malformed or of an unknown codec
)

// Node is a visited block.
type Node struct {
	Cid   cid.Cid
	State State
	Size  int          // in bytes; 0 unless it was read or looked for
	Block block.Block  // if it was read
	Links []codec.Link // to follow; a visitor may change them
	Err   error        // why the block or its links are unavailable
}

// Absent reports whether the CID has led to no block.
func (n Node) Absent() bool { return n.State == Missing || n.State == Invalid }

// Walker reads a stored DAG. Only Blocks is required.
type Walker struct {
	Blocks block.Getter
	// Size looks for each block, without reading it. Default: raw blocks count as stored.
	Size func(context.Context, cid.Cid) (int, error)
	// InPlace reports the blocks that only a file holds, which are then left alone. Default: they are read like others.
	InPlace func(context.Context, cid.Cid) bool
	// IsLeaf recognises stored blocks without links, which are then not read. Default: only raw blocks are known as such.
	IsLeaf func(cid.Cid) bool
	// Seen lets walks share their visits, so a subtree of many roots is read once. Default: a set for each walk.
	Seen *Set
}

// Walk visits each block below root once for each of its CIDs, depth first and in the order of the links. It returns
// the first error of visit.
func (w Walker) Walk(ctx context.Context, root cid.Cid, visit func(*Node) error) error {
	if w.Seen == nil {
		w.Seen = new(Set)
	}
	var n Node
	return DepthFirst(ctx, codec.Link{Cid: root}, func(l codec.Link) (_ []codec.Link, err error) {
		if !w.Seen.Visit(l.Cid) {
			return nil, nil
		}
		n, err = w.Load(ctx, l.Cid)
		if err == nil {
			err = visit(&n)
		}
		if n.Absent() {
			w.Seen.miss(l.Cid)
		}
		return n.Links, err
	})
}

// Load applies the package's rules to one block. It returns an error only for a failure of the store that must end a
// walk. Other problems are in the Node's State and Err.
func (w Walker) Load(ctx context.Context, c cid.Cid) (Node, error) {
	// Inline, invalid and in-place blocks are never read from the store.
	if b, inline := block.Inline(c); inline {
		return decode(b, Inline), nil
	}
	n := Node{Cid: c, Err: block.Check(c)}
	if n.Err != nil {
		n.State = Invalid
		return n, nil
	}
	if w.InPlace != nil && w.InPlace(ctx, c) {
		n.State = InPlace
		return n, nil
	}

	// Read the block only if it may have links.
	if w.Size != nil {
		n.Size, n.Err = w.Size(ctx, c)
	}
	if n.Err == nil && c.Type() != cid.Raw && (w.IsLeaf == nil || !w.IsLeaf(c)) {
		b, err := w.Blocks.Get(ctx, c)
		if err == nil {
			return decode(b, Stored), nil
		}
		n.Err = err
	}

	// Here the block is a leaf that was not read, and n.Err is nil, or the store has failed.
	switch {
	case errors.Is(n.Err, ErrInPlace):
		n.State = InPlace
	case errors.Is(n.Err, block.ErrNotFound):
		n.State = Missing
	default:
		return n, n.Err
	}
	return n, nil
}

func decode(b block.Block, s State) Node {
	links, err := codec.Links(b)
	if err != nil {
		s = Opaque
	}
	return Node{Cid: b.Cid(), State: s, Size: b.Size(), Block: b, Links: links, Err: err}
}

// DepthFirst is the loop of a walk, for callers that fetch or count blocks in their own way. It visits root, and then
// the children that each visit returns, in order. It does not recurse: the depth of a DAG is a stranger's choice.
func DepthFirst[T any](ctx context.Context, root T, visit func(T) (children []T, _ error)) error {
	for stack := [][]T{{root}}; len(stack) > 0; {
		if err := ctx.Err(); err != nil {
			return err
		}
		siblings := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		children, err := visit(siblings[0])
		if err != nil {
			return err
		}
		if len(siblings) > 1 {
			stack = append(stack, siblings[1:])
		}
		if len(children) > 0 {
			stack = append(stack, children)
		}
	}
	return nil
}
