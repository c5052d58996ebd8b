package codec

import (
	"bytes"
	"io/fs"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/p2pnode/p2pnode/block"
)

// Type is the type of a node, numbered as in the UnixFS message.
type Type uint64

// The types of nodes.
const (
	TypeRaw Type = iota // a leaf, written by old builders
	TypeDir
	TypeFile
	TypeMetadata // not in use
	TypeSymlink
	TypeShard // a node of a HAMT directory
)

// Node is a UnixFS node: the links of its dag-pb block and the fields of its message.
type Node struct {
	Links      []Link
	Type       Type
	Data       []byte      // of a file, the target of a symlink, the bit field of a HAMT node; nil means absent
	HasSize    bool        // whether Size is recorded
	Size       uint64      // bytes of file in this node and all below
	BlockSizes []uint64    // of a file, per link: bytes of file below
	HashType   uint64      // TypeShard only
	Fanout     uint64      // TypeShard only
	Mode       fs.FileMode // of ModeMask; 0 means not recorded
	ModTime    time.Time   // zero means not recorded
}

// ModeMask is the bits of a mode that a node can record.
const ModeMask = fs.ModePerm | fs.ModeSetuid | fs.ModeSetgid | fs.ModeSticky

// WrapSizeMax is an upper bound on the bytes that dag-pb and UnixFS add to a leaf: tags and lengths, two sizes, mode
// and mtime.
const WrapSizeMax = 64

// Decode reads a node, whose Data shares memory with b. It fails with a *CodecError on any block that is not dag-pb,
// even a raw one, and with a *FormatError on a malformed block.
func Decode(b block.Block) (Node, error) {
	if b.Cid().Type() != cid.DagProtobuf {
		return Node{}, &CodecError{Cid: b.Cid()}
	}
	var n Node
	links, data, err := decodePB(b.RawData())
	if err == nil {
		n, err = decodeMessage(data)
	}
	if err != nil {
		return Node{}, &FormatError{Cid: b.Cid(), What: err.Error()}
	}
	n.Links = links
	return n, nil
}

// LeafData returns the bytes of a file that the encoded block c holds. ok is false unless the block is raw, or a
// well-formed node of a file without links.
func LeafData(c cid.Cid, encoded []byte) (data []byte, ok bool) {
	if c.Type() != cid.DagProtobuf {
		return encoded, c.Type() == cid.Raw
	}
	message, err := scanPB(encoded, func(rawLink) error { return errLinks })
	if err != nil {
		return nil, false
	}
	n, err := decodeMessage(message)
	isFile := n.Type == TypeFile || n.Type == TypeRaw
	sizesAgree := len(n.BlockSizes) == 0 && (!n.HasSize || n.Size == uint64(len(n.Data)))
	return n.Data, err == nil && isFile && sizesAgree
}

// DecodeTail reads the fields that follow the data of a file without links, from the last bytes of a dag-pb block of
// blockSize bytes. ok is false unless exactly one such file, as Encode writes it, has that tail and size.
func DecodeTail(tail []byte, blockSize int) (n Node, ok bool) {
	matches := 0
	for i := range tail {
		message := slices.Concat(appendUint(nil, fsType, uint64(TypeFile)), tail[i:])
		read, err := decodeMessage(message)
		if err != nil || read.Size > block.SizeMax {
			continue
		}
		file := Node{Type: TypeFile, HasSize: true, Size: read.Size, Mode: read.Mode, ModTime: read.ModTime}
		dataSize := protowire.SizeTag(fsData) + protowire.SizeBytes(int(file.Size))
		if bytes.Equal(file.message(), message) && sizePB(nil, len(message)+dataSize) == blockSize {
			n = file
			matches++
		}
	}
	return n, matches == 1
}

// Encode returns the bytes of the dag-pb block. It sorts n.Links by name, as
// the canonical form demands; links of the same name, such as the nameless ones
// of a file, keep their order.
func (n *Node) Encode() []byte { return encodePB(n.Links, n.message()) }

// EncodedSize is the number of bytes that Encode returns.
func (n *Node) EncodedSize() int {
	rest := *n
	rest.Data = nil // counted without a copy
	size := len(rest.message())
	if n.Data != nil {
		size += protowire.SizeTag(fsData) + protowire.SizeBytes(len(n.Data))
	}
	return sizePB(n.Links, size)
}

// Tsize returns size, which is that of the node's block, plus the Tsize of its links. The sum saturates, so that false
// claims cannot make it overflow.
func (n *Node) Tsize(size int) uint64 {
	sum := uint64(size)
	for i := range n.Links {
		below := n.Links[i].Tsize
		if below > SizeMax || sum > SizeMax {
			return SizeMax
		}
		sum += below
	}
	return sum
}
