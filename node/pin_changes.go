package node

import (
	"context"
	"errors"
	"slices"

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
	// largeNodeSizeMin is the size in bytes of a folder with about 300 entries.
	largeNodeSizeMin = 16 << 10
)

var errManyChanges = errors.New("too many changes")

// fetchChanges stores the DAG below next, given that the one below old is stored. Each changed file is fetched as a
// DAG of its own, so that followers form a swarm for it whichever version they come from.
func (n *Node) fetchChanges(ctx context.Context, reader access.Reader, old, next cid.Cid) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	folders, audience := n.newSession(ctx, reader), n.holders.AudienceOfPin(reader, old, next)
	predecessors := folders.expectUpdate(audience)
	predecessors.setRoots(old, next, nil)
	files, err := n.changedFiles(ctx, folders, old, next)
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
			if err := s.fetchOnto(ctx, audience, predecessors.rootsFor(c), c, nil); err != nil {
				return err
			}
			return n.storeAll(ctx, s, c, nil)
		})
	}
	if err := fetches.Wait(); err != nil {
		return err
	}
	return n.collector.CheckStored(ctx, next, flushErr)
}

// announceUpdate is the session's FetchDAG for a root that replaces the stored DAG old.
func (n *Node) announceUpdate(ctx context.Context, s *Session, old, root cid.Cid) error {
	audience := n.holders.AudienceOfPin(s.blocks.Reader(), old, root)
	stops, err := n.firstNodes(ctx, old, exchange.StopsMax)
	if err != nil {
		return err
	}

	// A swarm sends the changed nodes in one round trip, but whole. Large ones are worth fetching level by level.
	isLarge := func(c cid.Cid) bool {
		size, _ := n.store.Size(ctx, c)
		return size >= largeNodeSizeMin
	}
	if slices.ContainsFunc(stops, isLarge) {
		s.expectUpdate(audience).setRoots(old, root, nil)
		if _, err := n.changedFiles(ctx, s, old, root); err != nil {
			return err
		}
		_ = s.flush(ctx) // the swarm looks for the nodes in the store, and else fetches them
	}
	return s.fetchOnto(ctx, audience, []cid.Cid{old}, root, stops)
}

// changedFiles fetches the changed folders level by level, and returns the changed files with their first blocks
// fetched. If there are too many changes, it returns next instead, which is better fetched as one DAG.
func (n *Node) changedFiles(ctx context.Context, s *Session, old, next cid.Cid) (files []cid.Cid, _ error) {
	changes := 0
	err := dag.Walker{Blocks: n.store, IsLeaf: n.files.IsLeaf}.Changes(ctx, old, next, func(level []cid.Cid) (below []cid.Cid, _ error) {
		changes += len(level)
		if changes > changesMax {
			return nil, errManyChanges
		}
		s.Prefetch(ctx, level...)
		for _, c := range level {
			b, err := s.Get(ctx, c)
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
		return []cid.Cid{next}, nil
	}
	return files, err
}
