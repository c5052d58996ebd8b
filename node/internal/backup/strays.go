package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/node/internal/access/labels"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// mixedName marks a backup whose segments are not all of its state's time: a run is under way or was interrupted,
// or older segments were kept. The file outlasts the opening of the backup as a repo, until HideStrays has ended.
const mixedName = "backup.mixed"

// HideStrays labels the blocks of a mixed backup that no root gives an audience, since its state cannot know which of
// them are private. It does nothing in any other repo. Unless save is true, the labels are in memory only.
func HideStrays(ctx context.Context, dir string, collector *retain.Collector, labels *labels.Labels, save bool) error {
	marker := filepath.Join(dir, mixedName)
	if !exists(marker) {
		return nil
	}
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
	if err == nil && save {
		if err = labels.Save(ctx); err == nil {
			err = outfile.Remove(marker)
		}
	}
	if err != nil {
		return fmt.Errorf("label the blocks of an interrupted backup: %w", err)
	}
	return nil
}
