package unixfs

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// A Lender returns the bytes of a block that is stored locally, in a buffer that it reuses after release. It vouches
// for them, so they need no hash. If ok is false, the block is requested from the getter, which explains any failure.
// node.Node.Lend is one.
type Lender func(ctx context.Context, c cid.Cid) (data []byte, release func(), ok bool)

// A Borrower returns the verified bytes of a raw block, from any source, in a buffer that it may reuse after release.
type Borrower func(ctx context.Context, c cid.Cid) (data []byte, release func(), _ error)

// FileOptions make a File cheaper to read. With the zero value it gets every block from the getter, and decodes it.
type FileOptions struct {
	// Lend is asked for each leaf before the getter, so it must apply the getter's rules of access. Default: none.
	Lend Lender
	// Borrow takes the getter's place for the raw leaves that Lend lacks. Default: the getter.
	Borrow Borrower
	// Decode may remember the nodes that it returns, since a File does not modify them. Default: [DecodeNode].
	Decode func(block.Block) (Node, error)
}

// Node is a decoded block of a file or folder.
type Node = codec.Node

// DecodeNode decodes a dag-pb block.
func DecodeNode(b block.Block) (Node, error) { return codec.Decode(b) }

// borrow returns the leaf at p and the size of its block, if the lender has it and it matches its parent's description.
// Any other block is left to the getter and to growUnixFS, which reports the error.
func (lend Lender) borrow(ctx context.Context, p place) (g grown, size int, ok bool) {
	if p.kind != kindPart || p.mayBranch() {
		return grown{}, 0, false
	}
	encoded, release, ok := lend(ctx, p.cid)
	if !ok {
		return grown{}, 0, false
	}

	data, isLeaf := codec.LeafData(p.cid, encoded)
	if !isLeaf || uint64(len(data)) != p.size {
		release()
		return grown{}, 0, false
	}
	return grown{data: cut(data, p.from, p.to), release: release, stored: true}, len(encoded), true
}

// leaf returns the raw leaf at p and the size of its block. ok is false for any other block, which is left to the
// getter as in Lender.borrow.
func (borrow Borrower) leaf(ctx context.Context, p place) (g grown, size int, ok bool, _ error) {
	if p.kind != kindPart || p.cid.Type() != cid.Raw {
		return grown{}, 0, false, nil
	}
	data, release, err := borrow(ctx, p.cid)
	if err != nil {
		return grown{}, 0, false, missing(p, err)
	}

	if uint64(len(data)) != p.size {
		release()
		return grown{}, 0, false, nil
	}
	return grown{data: cut(data, p.from, p.to), release: release}, len(data), true, nil
}
