package kuborpc

import (
	"context"
	"strings"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// session returns the reader of a call's blocks. With the option offline it asks no peer.
func (s *server) session(ctx context.Context, c *call) *node.Session {
	if c.bool("offline", false) {
		return s.node.Local().(*node.Session)
	}
	return s.node.Session(ctx)
}

// parsePath reads an argument that names content: CID/a/b, /ipfs/CID/a/b, /ipld/CID/a/b or /ipns/NAME/a/b.
func (s *server) parsePath(ctx context.Context, text string) (unixfs.Path, error) {
	if strings.HasPrefix(text, "/ipns/") || strings.HasPrefix(text, "ipns://") {
		return s.resolveName(ctx, text)
	}
	return unixfs.ParsePath(strings.TrimPrefix(text, "/ipld/"))
}
