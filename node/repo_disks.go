package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// checkBlocksPresent refuses a block store that has never held a block, beside roots that need some. Its disk is
// probably not mounted, and new blocks would vanish beneath it. Options.RebuildIndex accepts the loss.
func (n *Node) checkBlocksPresent(ctx context.Context) error {
	if n.disk == nil || !n.disk.Unused() {
		return nil
	}
	absent, _ := n.collector.Absent(ctx) // verify and gc report damaged roots
	if len(absent) == 0 {
		return ctx.Err()
	}
	n.indexes.Discard() // they may have been made without the blocks
	err := fmt.Errorf("open blocks: %w: %s has none, but the repo has the %s %s",
		disk.ErrMissing, filepath.Join(n.dir, "blocks"), absent[0].Kind, absent[0].Cid)
	return errors.Join(err, n.disk.Abandon())
}

// derivedOptions places the derived indexes of the state in source. A rebuild removes their folder, so below a link or
// a mount point they get one of their own.
func derivedOptions(repoDir, source string) derived.Options {
	dir, onDisk := filepath.Join(repoDir, "derived"), repoDir
	_, notLink := os.Readlink(dir)
	_, size, missing := volume.Space(dir)
	_, repoSize, _ := volume.Space(repoDir)
	isMount := missing == nil && size != repoSize
	if notLink == nil || isMount {
		dir, onDisk = filepath.Join(dir, "indexes"), dir
	}
	return derived.Options{Dir: dir, Source: source, Room: func(need int64) error { return volume.CheckSpace(onDisk, need) }}
}
