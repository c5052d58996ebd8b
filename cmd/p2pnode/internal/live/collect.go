package live

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/node"
)

// A collection walks the trees, so it is due only after collectPeriod, or once the node has doubled and grown by
// growthMin bytes. A reference to a file counts as referenceSize bytes.
const (
	collectPeriod = time.Hour
	growthMin     = 2 << 20
	referenceSize = 512
)

// A Collector removes the inner nodes and references of old versions from a node of followers.
type Collector struct {
	// Mark is the path of a file that records the last collection: its modification time says when, and its text is the
	// node's size afterwards.
	Mark string
	// Versions, unless nil, returns the versions of all the node's folders, which a collection keeps. A paused folder
	// needs its version again when it resumes.
	Versions func(context.Context) ([]cid.Cid, error)
}

// collect runs a garbage collection if one is due, and reports whether it tried. It keeps newest besides Versions. A
// failure only costs space. replaced counts the files that have got new content since the caller's last collection: the
// node counts a path only once.
func (c *Collector) collect(ctx context.Context, n *node.Node, newest cid.Cid, replaced int) (wasDue bool) {
	// Without a record, start the period now.
	info, err := os.Lstat(c.Mark)
	if err != nil {
		c.record(n)
		return false
	}

	text, _ := os.ReadFile(c.Mark)
	left, _ := strconv.ParseInt(string(text), 10, 64) // release 0.3 has left it empty
	size := sizeOf(n) + referenceSize*int64(replaced)
	if time.Since(info.ModTime()).Abs() < collectPeriod && size < 2*left+growthMin {
		return false
	}

	var versions []cid.Cid
	if c.Versions != nil {
		versions, err = c.Versions(ctx)
		if err != nil {
			return false
		}
	}

	// Protect the versions in use for the duration of the collection.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	session := n.Session(ctx)
	for _, root := range append(versions, newest) {
		release := session.Hold(root)
		defer release()
	}

	if _, err := n.GC(ctx, node.GCOptions{}); !errors.Is(err, node.ErrCollecting) {
		c.record(n)
	}
	return true
}

func (c *Collector) record(n *node.Node) {
	_ = outfile.Write(c.Mark, fmt.Append(nil, sizeOf(n)), outfile.Options{Mode: 0o600})
}

func sizeOf(n *node.Node) (size int64) {
	stats := n.Stats()
	if stats.Store != nil {
		size += stats.Store.Bytes
	}
	if stats.InPlace != nil {
		size += referenceSize * int64(stats.InPlace.Files)
	}
	return size
}
