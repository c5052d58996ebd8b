package disk

import (
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/blockstore/index"
)

// batch is the work of a group commit: the blocks to append, and the changes of the index in the order of the
// requests.
type batch struct {
	blocks  []block.Block
	changes []index.Change
	places  []*index.Location // where each block will be; each is the To of a change
	urgent  bool              // compaction is among them, which may use the reserve
}

// dropBlocks keeps only the deletions, which write nothing to a segment.
func (b *batch) dropBlocks() {
	kept := b.changes[:0]
	for _, ch := range b.changes {
		if ch.To == nil {
			kept = append(kept, ch)
		}
	}
	b.changes = kept
}

// plan turns a group into a batch. It leaves out blocks that are already stored, or that occur twice in the
// group.
func (c *committer) plan(group []*request) (*batch, error) {
	b := &batch{}
	now := make(map[string]bool) // whether a block is stored after the changes planned so far
	for _, r := range group {
		mhs := make([]string, len(r.blocks))
		for i, blk := range r.blocks {
			mhs[i] = string(blk.Cid().Hash())
		}
		held, err := c.s.index().Held(mhs)
		if err != nil {
			return nil, fmt.Errorf("put blocks: %w", err)
		}

		// The index does not reflect this group yet, so the changes planned so far override its answer.
		for i, blk := range r.blocks {
			if planned, ok := now[mhs[i]]; ok {
				held[i] = planned
			}
			move := r.moves != nil
			if held[i] != move {
				continue // a put of a stored block, or a move of a deleted one
			}

			to := new(index.Location) // known when it is written
			ch := index.Change{Multihash: mhs[i], To: to}
			if move {
				ch.From = r.moves[i].From
				b.urgent = true
			}
			b.blocks, b.places, b.changes = append(b.blocks, blk), append(b.places, to), append(b.changes, ch)
			now[mhs[i]] = true
		}

		for _, ch := range r.changes {
			b.changes = append(b.changes, ch)
			now[ch.Multihash] = false // may be wrong if the change has a From; a later put then only wastes space
		}
	}
	return b, nil
}
