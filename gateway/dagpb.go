package gateway

import (
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// mayList reports whether b may be a directory or a shard of one. A dag-pb block that cannot be decoded may be.
func mayList(b block.Block) bool {
	if b.Cid().Type() != cid.DagProtobuf {
		return false
	}
	n, err := codec.Decode(b)
	return err != nil || n.Type == codec.TypeDir || n.Type == codec.TypeShard
}

// fileData returns the content of a file that has no links, no metadata, and no bytes beyond its canonical form.
// Other nodes are left to boxo, which may add headers for them or refuse them.
func fileData(b block.Block) ([]byte, bool) {
	n, err := codec.Decode(b)
	if err != nil || n.Type != codec.TypeFile || !n.HasSize || n.Size != uint64(len(n.Data)) {
		return nil, false
	}
	plain := codec.Node{Type: n.Type, Data: n.Data, HasSize: true, Size: n.Size}
	return n.Data, plain.EncodedSize() == b.Size()
}
