package node

import (
	"context"
	"errors"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

const (
	// changesMax is the number of changed files and folders above which one swarm for the root is cheaper than one each.
	changesMax = 256
	// changesRunning is how many files are fetched at a time.
	changesRunning = 8
)

var errManyChanges = errors.New("too many changes")

// fetchChanges stores the DAG below next, given that the one below old is stored. Each changed file is fetched as a
// DAG of its own, so that followers form a swarm for it whichever version they come from.
func (n *Node) fetchChanges(ctx context.Context, reader access.Reader, old, next cid.Cid) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// Fetch the changed folders level by level, and collect the changed files. If there are too many changes, the whole
	// DAG is fetched as one instead.
	folders, changes := n.newSession(ctx, reader), 0
	var files []cid.Cid
	err := dag.Walker{Blocks: n.store, IsLeaf: n.files.IsLeaf}.Changes(ctx, old, next, func(level []cid.Cid) (below []cid.Cid, _ error) {
		changes += len(level)
		if changes > changesMax {
			return nil, errManyChanges
		}
		folders.Prefetch(ctx, level...)
		for _, c := range level {
			b, err := folders.Get(ctx, c)
			if err != nil {
				return nil, err
			}
			node, err := codec.Decode(b)
			if err != nil || (node.Type != codec.TypeDir && node.Type != codec.TypeShard) {
				files = append(files, c)
				continue
			}
			for _, l := range node.Links {
				below = append(below, l.Cid)
			}
		}
		return below, nil
	})
	if errors.Is(err, errManyChanges) {
		files, err = []cid.Cid{next}, nil
	}
	if err != nil {
		return err
	}
	flushErr := folders.flush(ctx)

	// A session fetches one DAG, so each file gets its own.
	fetches, fetching := errgroup.WithContext(ctx)
	fetches.SetLimit(changesRunning)
	for _, c := range files {
		fetches.Go(func() error {
			ctx, cancel := context.WithCancel(fetching)
			defer cancel()
			s := n.newSession(ctx, reader)
			s.FetchDAG(c, exchange.FetchOptions{})
			return n.storeAll(ctx, s, c, nil)
		})
	}
	if err := fetches.Wait(); err != nil {
		return err
	}
	return n.collector.CheckStored(ctx, next, flushErr)
}
