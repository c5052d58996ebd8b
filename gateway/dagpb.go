package gateway

import (
	"context"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/nodecache"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// mayList reports whether b may be a directory or a shard of one. A dag-pb block that cannot be decoded may be.
func mayList(b block.Block, nodes *nodecache.Cache) bool {
	if b.Cid().Type() != cid.DagProtobuf {
		return false
	}
	n, err := nodes.Decode(b)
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

// followStored resolves a path through locally stored directories, and returns the CID of its root and of each segment.
// Any other path is left to boxo, which costs a millisecond for each large directory.
func followStored(ctx context.Context, local block.Getter, p unixfs.Path) (roots []cid.Cid, ok bool) {
	roots = append(make([]cid.Cid, 0, 1+len(p.Segments)), p.Root)
	for i, name := range p.Segments {
		dir := roots[i]
		if dir.Type() != cid.DagProtobuf {
			return nil, false
		}
		b, err := local.Get(ctx, dir)
		if err != nil {
			return nil, false
		}

		next, found := codec.Lookup(b, name)
		if !found { // it may be sharded
			if next, err = unixfs.Follow(ctx, local, unixfs.Path{Root: dir, Segments: []string{name}}); err != nil {
				return nil, false
			}
		}
		roots = append(roots, next)
	}
	return roots, true
}
