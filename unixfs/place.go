package unixfs

import (
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// kind says what the block at a place must be.
type kind uint8

const (
	kindEntry kind = iota // the root of a file, directory or symlink
	kindStat              // the same, of which only the Link is wanted
	kindPart              // a node or leaf inside a file
	kindShard             // a HAMT node below the root of its directory
	kindAny               // any block, for Fetch
)

// place is a block to visit, as its parent describes it.
type place struct {
	cid   cid.Cid
	kind  kind
	known bool   // link has all that the reader needs, so the block is not fetched
	bytes int64  // the block's size, if it was fetched before and dropped; else 0
	path  string // of the entry; for parts and shards, of their file or directory
	depth int    // levels above it: directories for kindEntry, nodes for kindPart and kindAny
	link  Link   // of the entry as far as the parent knows

	size     uint64 // kindPart: bytes of file below, as declared
	from, to uint64 // files: the range that is wanted, counted from the start of the node

	hash  uint64 // kindShard: the hash prefix of all names below it
	level int    // kindShard: levels of HAMT above it
	width int    // kindShard: the fanout of its root
}

// grown is an expanded block: its content and its children.
type grown struct {
	link  Link                  // of an entry: the parent's link, completed from the block
	data  []byte                // the wanted bytes of the file in this block, or a symlink's target
	kind  kind                  // of the children
	links int                   // the number of children that next returns
	next  func() (place, error) // returns the children in order; an error concerns only that child

	release func() // gives data back to its Lender or Borrower; nil unless it is borrowed
	stored  bool   // a Lender had data
}

// Estimated sizes of blocks that have not arrived, in bytes.
const (
	sizeUnknown = 256 << 10 // the parent declares no size
	sizeInner   = 128 << 10 // a node with too much below it to be a leaf
	sizeKnown   = 64        // no block is needed
)

// estimate guesses the size of the block from what the parent claims. The walk reserves that much of its read-ahead
// window until the block arrives.
func (p *place) estimate() int64 {
	switch {
	case p.bytes > 0:
		return p.bytes
	case p.known:
		return sizeKnown
	case p.kind == kindPart && p.size > block.SizeMax:
		return sizeInner
	case p.link.Tsize == 0:
		return sizeUnknown
	case p.link.Tsize > block.SizeMax:
		return sizeInner
	default:
		return int64(p.link.Tsize)
	}
}

// mayBranch reports whether the block may have children to visit.
func (p *place) mayBranch() bool {
	switch {
	case p.known || p.cid.Type() == cid.Raw:
		return false
	case p.kind == kindPart: // a leaf is only slightly larger than its content
		return p.link.Tsize > p.size+codec.WrapSizeMax || p.size > block.SizeMax
	default:
		return true
	}
}
