package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ExportCAR writes the DAG below path to w as CARv1, in depth-first order, each block once per CID.
func (n *Node) ExportCAR(ctx context.Context, path unixfs.Path, w io.Writer) (err error) {
	if w == nil {
		return fmt.Errorf("export %s: %w", path, ctxio.ErrNilWriter)
	}
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("export %s: %w", path, err)
	}
	defer call.End(&err)
	s := n.Session(ctx)
	root, err := s.find(ctx, path)
	if err != nil {
		return fmt.Errorf("export %s: %w", path, err)
	}
	hold := n.store.Stream(root, retain.StreamOptions{})
	defer hold.Close()
	buf := bufio.NewWriterSize(ctxio.Writer(ctx, w), 1<<20)
	if err := car.WriteHeader(buf, root); err != nil {
		return fmt.Errorf("export %s: %w", path, err)
	}
	err = n.eachBlock(ctx, s, root, func(b block.Block) error {
		hold.Pass(b.Cid())
		return car.WriteBlock(buf, b)
	})
	if err == nil {
		err = buf.Flush()
	}
	if err != nil {
		return fmt.Errorf("export %s: %w", path, err)
	}
	return nil
}

// eachBlock visits every block below root once by each name, depth first. A block that is
// not in the store is fetched together with all that is below it, in parallel,
// before the visit goes on.
func (n *Node) eachBlock(ctx context.Context, s *Session, root cid.Cid, visit func(block.Block) error) error {
	var seen dag.Set
	return dag.DepthFirst(ctx, codec.Link{Cid: root}, func(l codec.Link) ([]codec.Link, error) {
		if !seen.Visit(l.Cid) {
			return nil, nil
		}
		b, err := n.Local().Get(ctx, l.Cid)
		if errors.Is(err, block.ErrNotFound) && s.network != nil {
			if _, err := unixfs.Fetch(ctx, s, l.Cid, unixfs.FetchOptions{}); err != nil {
				return nil, err
			}
			b, err = s.Get(ctx, l.Cid)
		}
		if _, inline := block.Inline(l.Cid); err == nil && !inline {
			err = visit(b)
		}
		if err != nil {
			return nil, err
		}
		s.follow(ctx, b)
		return codec.Links(b)
	})
}
