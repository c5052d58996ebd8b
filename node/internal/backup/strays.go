package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// HideStrays labels the blocks of a mixed repo or backup that no root gives an audience, since its state cannot know which of
// them are private. Unless save is true, the labels are in memory only.
func HideStrays(ctx context.Context, folder *repo.Repo, collector *retain.Collector, labels *access.Blocks, save bool) error {
	roots, _ := collector.Roots(ctx) // without them all blocks get a label
	var known []cid.Cid
	for _, r := range roots {
		completeFolder := r.Mutable && !r.Partial
		if r.Audience != retain.AsCached || completeFolder { // the state knew all blocks of a complete folder
			known = append(known, r.Cid)
		}
	}

	reached := new(dag.Set)
	err := reached.AddPartial(ctx, collector.Store(), known...)
	for c, listErr := range collector.Store().All(ctx) {
		if err = errors.Join(err, listErr); err != nil {
			break
		}
		if !reached.Has(c) {
			labels.Doubt(c)
		}
	}

	// Public copies are cached blocks too. A read-only repo drops them in memory.
	if dropErr := labels.DropPublicCopies(ctx, func(cid.Cid) bool { return false }); save {
		err = errors.Join(err, dropErr)
	}

	// The repo stops counting as mixed only when the labels are on disk.
	if err == nil && save {
		if err = labels.Save(ctx); err == nil {
			err = folder.ForgetMixed()
		}
	}
	if err != nil {
		return fmt.Errorf("label the blocks that are newer or older than the state: %w", err)
	}
	return nil
}
