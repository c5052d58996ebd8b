// Package ending learns the size, mode and time of a file of one block without fetching it. UnixFS keeps those at the end
// of the block, after the content. So a peer sends only the block's ending: its last bytes, and the state of SHA-256
// before them. Read ending.go first, and then protocol.go.
//
// Invariant: an ending counts only if it completes the hash in the block's CID. Only the DAG's author can therefore
// mislead, as with the sizes in links. A peer gets the ending of a block only if it may have the block.
package ending

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/midstate"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// tailSizeMin covers the size, mode and time, which take at most 25 bytes.
	tailSizeMin = 32
	// blockSizeMin is the size in bytes below which a block costs about as much as its ending.
	blockSizeMin = 256
)

var errForged = errors.New("the ending is not that of the block")

// MaySpare reports whether the ending of an entry could spare the fetch of its block. Tsize may be unknown.
func MaySpare(l unixfs.Link) bool {
	p := l.Cid.Prefix()
	isFile := p.Codec == cid.DagProtobuf || p.Codec == cid.Raw
	isTiny := l.Tsize > 0 && l.Tsize < blockSizeMin
	return isFile && p.MhType == multihash.SHA2_256 && p.MhLength == sha256.Size && !isTiny && l.Tsize <= block.SizeMax
}

// tailOffset returns where the tail of a block begins. SHA-256 has a state only between its chunks.
func tailOffset(size int) int { return max(0, size-tailSizeMin) / sha256.BlockSize * sha256.BlockSize }

// encode returns the ending of a block. Without bytes, it is the size 0 alone, which stands for none.
//
//	size of the block (4, big-endian) | state of SHA-256 at tailOffset (32) | the block from there on
func encode(data []byte) []byte {
	size := binary.BigEndian.AppendUint32(nil, uint32(len(data)))
	if len(data) == 0 {
		return size
	}
	hash, offset := midstate.Resume(midstate.State{}, 0), tailOffset(len(data))
	hash.Write(data[:offset])
	state := midstate.Of(hash)
	return slices.Concat(size, state[:], data[offset:])
}

// decode reads and verifies the ending of c. ok is false if there is none, or if it is not that of a whole file.
func decode(r io.Reader, c cid.Cid) (file unixfs.Link, ok bool, _ error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil || size == 0 {
		return unixfs.Link{}, false, err
	}
	if size > block.SizeMax {
		return unixfs.Link{}, false, errForged
	}

	offset := tailOffset(int(size))
	rest := make([]byte, sha256.Size+int(size)-offset)
	if _, err := io.ReadFull(r, rest); err != nil {
		return unixfs.Link{}, false, err
	}
	state, tail := rest[:sha256.Size], rest[sha256.Size:]
	if !completes(state, offset, tail, c) {
		return unixfs.Link{}, false, errForged
	}

	n, ok := codec.Node{Size: uint64(size)}, true
	if c.Type() != cid.Raw {
		n, ok = codec.DecodeTail(tail, int(size))
	}
	return unixfs.Link{Cid: c, Type: unixfs.TypeFile, Size: n.Size, Tsize: uint64(size), Mode: n.Mode, ModTime: n.ModTime}, ok, nil
}

// completes reports whether SHA-256, in a state that it has after offset bytes, gets to the hash of c by the tail.
// The hash also covers the length.
func completes(state []byte, offset int, tail []byte, c cid.Cid) bool {
	hash := midstate.Resume(midstate.State(state), offset)
	hash.Write(tail)
	return bytes.Equal(c.Hash(), hash.Sum([]byte{multihash.SHA2_256, sha256.Size}))
}
