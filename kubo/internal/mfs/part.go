package mfs

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

var errNotUnixFS = errors.New("source must be a valid UnixFS (dag-pb or raw codec)")

// A part is a decoded block of a file or folder. Its slices are shared. The links of a folder are sorted by name.
type part struct {
	codec.Node
	format cid.Prefix
}

func (p part) isFolder() bool { return p.Type == codec.TypeDir || p.Type == codec.TypeShard }
func (p part) isFile() bool   { return p.Type == codec.TypeFile || p.Type == codec.TypeRaw }
func (p part) isRaw() bool    { return p.format.Codec == cid.Raw }

// size returns the bytes of a file's content in and below p, up to codec.SizeMax.
func (p part) size() uint64 {
	size := uint64(len(p.Data))
	for _, below := range p.BlockSizes {
		size = min(size+min(below, codec.SizeMax), codec.SizeMax)
	}
	return size
}

func decode(b block.Block) (p part, err error) {
	p.format = b.Cid().Prefix()
	if p.isRaw() {
		p.Node = codec.Node{Type: codec.TypeFile, Data: b.RawData(), Size: uint64(b.Size()), HasSize: true}
		return p, nil
	} else if p.format.Codec != cid.DagProtobuf {
		return p, errNotUnixFS
	}
	p.Node, err = codec.Decode(b)
	if p.Type == codec.TypeShard {
		err = p.checkShard()
	} else if p.Type == codec.TypeDir {
		slices.SortStableFunc(p.Links, byName)
	}
	if err != nil {
		return p, fmt.Errorf("%w: %s: %w", errNotUnixFS, b.Cid(), err)
	}
	return p, nil
}

// newBlock hashes data in a format. Data that has outgrown an inline CID gets SHA-256.
func newBlock(data []byte, f cid.Prefix) (block.Block, error) {
	if f.MhType == multihash.IDENTITY && len(data) <= block.IdentitySizeMax {
		c, err := f.Sum(data)
		if err != nil {
			return block.Block{}, err
		}
		return block.Verify(c, data)
	}
	return block.New(data, block.Prefix{Codec: f.Codec, Hash: f.MhType, V0: f.Version == 0 && f.Codec == cid.DagProtobuf})
}
