package node

import (
	"context"
	"sync"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

const (
	// outdatedPeriod is how often the versions of idle live shares are checked for their age.
	outdatedPeriod = time.Hour
	// Dropping the labels of removed blocks reads all labels. So it waits for pruneBlocksMin removed blocks, and for
	// 1/pruneShare of the stored ones.
	pruneBlocksMin = 2048
	pruneShare     = 4
)

// outdating is the part of a Node that removes the outdated versions of live shares.
type outdating struct {
	published chan struct{} // a token after each version

	mu       sync.Mutex // guards the following field; held across a removal
	untilDue int64      // blocks to remove before the labels are pruned. It begins at 0, so that short runs prune too.
}

// versionAdded has the outdated versions removed: at once by an offline node, which runs no tasks.
func (n *Node) versionAdded(ctx context.Context) {
	if n.host == nil {
		n.removeOutdated(ctx)
	} else {
		notify.Send(n.outdating.published)
	}
}

func (n *Node) runOutdating(ctx context.Context) error {
	for period := time.Tick(outdatedPeriod); !n.readOnly; {
		n.removeOutdated(ctx)
		select {
		case <-n.outdating.published:
		case <-period:
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// removeOutdated frees the blocks of live shares' replaced versions, once those are too old, too many or too large.
// After enough removals it also drops the blocks' provider records, and the labels that kept them private.
func (n *Node) removeOutdated(ctx context.Context) {
	o := n.outdating
	o.mu.Lock()
	defer o.mu.Unlock()
	err := n.shares.RemoveOutdated(ctx, func(ctx context.Context, versions []cid.Cid) error {
		count, err := n.removeVersions(ctx, versions)
		o.untilDue -= int64(count)
		return err
	})
	if err != nil && ctx.Err() == nil {
		n.log.Warn("cannot remove old versions of a live share", "err", err)
	}

	if o.untilDue < 0 {
		n.collected(ctx)
		o.untilDue = pruneBlocksMin
		if n.disk != nil {
			o.untilDue = max(pruneBlocksMin, int64(n.disk.Stats().Blocks)/pruneShare)
		}
	}
}

// removeVersions removes the blocks by which each version differs from the next, unless something else needs them. It
// returns how many there were.
func (n *Node) removeVersions(ctx context.Context, versions []cid.Cid) (count int, _ error) {
	var blocks []cid.Cid
	listed := new(dag.Set)
	for i, next := range versions[1:] {
		err := n.walkChanges(ctx, next, versions[i], func(node dag.Node) error {
			if !node.Absent() && !listed.Has(node.Cid) {
				listed.Visit(node.Cid)
				blocks = append(blocks, node.Cid)
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
	}
	return len(blocks), n.collector.Discard(ctx, blocks)
}
