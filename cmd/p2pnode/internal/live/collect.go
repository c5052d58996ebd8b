package live

import (
	"context"
	"os"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/node"
)

// collectPeriod is the least time between two collections, each of which walks the trees.
const collectPeriod = time.Hour

// A Collector removes the inner nodes and references of old versions from a node of followers.
type Collector struct {
	// Mark is a file whose time is that of the last collection.
	Mark string
	// Versions, unless nil, returns those of all the node's folders. A paused folder needs its own again.
	Versions func(context.Context) ([]cid.Cid, error)
}

// collect keeps one more version, and does nothing unless it is due. A failure only costs space.
func (c *Collector) collect(ctx context.Context, n *node.Node, newest cid.Cid) {
	info, err := os.Lstat(c.Mark)
	if err == nil && time.Since(info.ModTime()).Abs() < collectPeriod {
		return
	}
	_ = outfile.Write(c.Mark, nil, outfile.Options{Mode: 0o600})
	var versions []cid.Cid
	if err == nil && c.Versions != nil {
		versions, err = c.Versions(ctx)
	}
	if err != nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	session := n.Session(ctx)
	for _, root := range append(versions, newest) {
		defer session.Hold(root)()
	}
	_, _ = n.GC(ctx, node.GCOptions{})
}
