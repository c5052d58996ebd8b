package inplace

import (
	"encoding/binary"

	"github.com/ipfs/go-cid"
)

// dataTag begins the Data field of a dag-pb block.
const dataTag = 0x0a

// IsLeaf reports whether c is a dag-pb block without links, as far as that shows without reading all of it. It may
// miss a leaf, and does not say that the block is intact.
func (s *Store) IsLeaf(c cid.Cid) bool {
	if c.Type() != cid.DagProtobuf {
		return false
	}
	if r, _ := s.anyRef(c); r != nil && r.cid == c { // a raw leaf may have the bytes of a node
		return true
	}
	copies, ok := s.o.Copies.(interface {
		Peek([]byte, cid.Cid) (int, bool)
	})
	if !ok {
		return false
	}
	var head [1 + binary.MaxVarintLen32]byte
	size, ok := copies.Peek(head[:], c)
	length, n := binary.Uvarint(head[1:])
	return ok && head[0] == dataTag && n > 0 && length == uint64(size-1-n) // no room is left for a link
}
