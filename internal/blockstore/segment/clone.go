package segment

import (
	"bytes"
	"os"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/reflink"
)

// Btrfs and XFS let a download share a leaf's bytes with its segment, if they begin at a page boundary. On those file
// systems a large leaf therefore follows a filler: a valid section without content, so that the segment stays a CAR file.
// Append counts it as a part of the leaf's header. Scan finds it as a block, which no root reaches.

const (
	// alignedSizeMin is the smallest leaf in bytes that gets a filler, which adds at most 2 % to it.
	alignedSizeMin = 256 << 10
	// A filler has at least fillerSizeMin bytes. Its length then always takes two bytes, and its CID 36.
	fillerSizeMin    = 256
	fillerHeaderSize = 2 + 36
	// fillerPrefix begins the data of a filler. Zeros follow.
	fillerPrefix = "p2pnode segment filler\n"
)

// fillerFor returns the section that aligns the data of b, which would otherwise begin at offset; or nil.
func fillerFor(b block.Block, offset int64) []byte {
	size := int(-offset & (reflink.PageSize - 1))
	if size == 0 || b.Size() < alignedSizeMin || b.Size()%reflink.PageSize != 0 || b.Cid().Type() != cid.Raw {
		return nil
	}
	if size < fillerSizeMin {
		size += reflink.PageSize
	}
	data := make([]byte, size-fillerHeaderSize)
	copy(data, fillerPrefix)
	filler, _ := block.New(data, block.Prefix{Codec: cid.Raw}) // a small raw block is valid
	return append(car.AppendSectionHeader(nil, filler), data...)
}

// IsFiller reports whether a block has the bytes of a filler.
func IsFiller(b block.Block) bool {
	rest, marked := bytes.CutPrefix(b.RawData(), []byte(fillerPrefix))
	return marked && outfile.IsZero(rest)
}

// Clones reports whether the segments' file system may be able to Clone.
func (s *Set) Clones() bool { return s.clones() }

// Clone makes dst share a span of segment n, at offset. It verifies nothing.
func (s *Set) Clone(dst *os.File, offset int64, n uint32, span Span) error {
	f, err := s.acquire(n)
	if err != nil {
		return err
	}
	defer s.release(n)
	return reflink.Clone(dst, offset, f, span.From, span.To-span.From)
}
