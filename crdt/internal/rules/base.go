package rules

import (
	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// BaseSizeMax is the size limit of a base in bytes.
const BaseSizeMax = 32 << 20

// Base is a document as of a horizon, and the start of a compacted history. Its bytes are the same on every replica.
type Base interface {
	// Open returns the rules of a new history whose only commit is the horizon, and the encoded root. That is nil if the
	// replica cannot read it.
	Open(*Replica) (r Rules, root []byte)
}

// SignedBase is the bytes of a base, with the signature of a member that may name a horizon.
type SignedBase struct {
	At        commit.ID // the horizon
	Author    commit.Author
	Signature commit.Signature
	Bytes     []byte
}

// Past computes earlier versions of a document, which takes the layers above.
type Past interface {
	// At returns the rules and the content of the version that ends with commit n.
	At(n int) (Rules, Content, error)
	// Block returns an applied commit.
	Block(commit.ID) (block.Block, error)
}

// Content is the values of a base.
type Content interface {
	// Encode returns the root of a snapshot.
	Encode() []byte
	// Blobs returns the sorted roots of all attachments.
	Blobs() [][]byte
}
