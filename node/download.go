package node

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/node/internal/store/download"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ErrUnfinishedDownloads comes with the error of a full storage, part of which unfinished downloads take.
var ErrUnfinishedDownloads = retain.ErrPartialRoots

// ErrNoDownload means that a CID has no unfinished download.
var ErrNoDownload = download.ErrUnknown

// Download is an unfinished Get or Pin. Its blocks are safe from garbage collection and eviction for seven days after
// the last attempt, so a retry fetches only the rest. The latest 256 downloads are kept. While a Get runs, a full storage
// evicts the content that it has read.
type Download struct {
	Cid     cid.Cid   `json:"cid"`
	Ref     string    `json:"ref"`   // as requested: the CID, or a path to it
	Bytes   int64     `json:"bytes"` // size of its stored blocks
	Expires time.Time `json:"expires"`
}

func (n *Node) openDownloads(ctx context.Context) (err error) {
	if n.downloads, err = download.Open(ctx, n.life, n.state, n.readOnly); err == nil {
		n.collector.Add(n.downloads)
	}
	return err
}

// Downloads yields the unfinished downloads, oldest first.
func (n *Node) Downloads(ctx context.Context) iter.Seq2[Download, error] {
	return admitList(ctx, n, n.downloads.List, func(ctx context.Context, d download.Download) (Download, error) {
		size, err := n.collector.StoredBelow(ctx, d.Cid)
		return Download{Cid: d.Cid, Ref: d.Ref, Bytes: size, Expires: d.Expires}, err
	})
}

// RemoveDownload abandons an unfinished download; its blocks stay until they are collected or evicted. It does not
// stop a running transfer. The error is ErrNoDownload if there is none.
func (n *Node) RemoveDownload(ctx context.Context, root cid.Cid) error {
	return n.admit(ctx, "remove download "+root.String(), func(ctx context.Context) error { return n.downloads.Remove(ctx, root) })
}

// beginDownload notes that s fetches all of the DAG below root, to which path leads.
func (n *Node) beginDownload(ctx context.Context, s *Session, root cid.Cid, path unixfs.Path) *download.Attempt {
	return n.downloads.Begin(ctx, root, path.String(), func() bool { return s.Progress().Blocks > 0 })
}

// outcomeOf classifies the result of a pin.
func outcomeOf(err error) assemble.Outcome {
	switch {
	case err == nil:
		return assemble.Complete
	case errors.Is(err, disk.ErrFull):
		return assemble.Abandoned
	}
	return assemble.Interrupted
}
