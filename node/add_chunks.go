package node

import (
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// spareChunksMax is about as many chunks as an add has in flight, so that a long file needs no new ones.
const spareChunksMax = 32

// spareChunks holds the memory of an add's stored leaves, into which its next chunks are read. New memory for each
// would have to be cleared and paged in, and the heap would hold as much garbage as data.
type spareChunks struct {
	size int // of a chunk, in bytes
	free chan []byte
}

func newSpareChunks(size int) *spareChunks {
	return &spareChunks{size: size, free: make(chan []byte, spareChunksMax)}
}

// take returns a chunk of any content.
func (s *spareChunks) take() []byte {
	select {
	case chunk := <-s.free:
		return chunk
	default:
		return make([]byte, s.size)
	}
}

// reclaim takes the memory of the full raw leaves among blocks. The add's builder must have made them, and the store
// must have copied them.
func (s *spareChunks) reclaim(blocks []block.Block) {
	for _, b := range blocks {
		if b.Cid().Type() != cid.Raw || b.Size() != s.size {
			continue
		}
		select {
		case s.free <- b.RawData():
		default:
		}
	}
}
