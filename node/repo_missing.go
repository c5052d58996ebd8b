package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/p2pnode/p2pnode/blockstore/disk"
)

// checkBlocksPresent refuses a block store that has never held a block, beside roots that need some. Its disk is
// probably not mounted, and new blocks would vanish beneath it. Options.RebuildIndex accepts the loss.
func (n *Node) checkBlocksPresent(ctx context.Context) error {
	if n.disk == nil || !n.disk.Unused() {
		return nil
	}
	absent, _ := n.keeper.Absent(ctx) // verify and gc report damaged roots
	if len(absent) == 0 {
		return ctx.Err()
	}
	n.indexes.Discard() // they may have been made without the blocks
	err := fmt.Errorf("open blocks: %w: %s has none, but the repo has the %s %s",
		disk.ErrMissing, filepath.Join(n.dir, "blocks"), absent[0].Kind, absent[0].Cid)
	return errors.Join(err, n.disk.Abandon())
}
