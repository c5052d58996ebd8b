package retain

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

// Remove and Discard spare a block that a running call uses. Their caller cannot repeat them, since the blocks that
// link to it are gone by then. So the collector repeats them, until the block is removed, reached by a root, or written
// anew.
const (
	sparedPauseMin = time.Second
	sparedPauseMax = time.Minute
	// sparedMax bounds the blocks that wait, to about 10 MB of memory. Further ones are left to eviction, and so are
	// those that wait when the process ends.
	sparedMax = 1 << 16
)

// removeNowOrLater is Remove for some blocks, whose links are not followed.
func (k *Collector) removeNowOrLater(ctx context.Context, cids []cid.Cid) error {
	removed := new(dag.Set)
	garbage, err := k.remove(ctx, ofRoot, cids, func(c cid.Cid) { removed.Add(dag.KeyOf(c)) })
	if err == nil {
		k.store.noteSpared(slices.DeleteFunc(garbage, removed.Has))
	}
	return err
}

// noteSpared lists blocks whose removal is to be repeated.
func (s *Store) noteSpared(cids []cid.Cid) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range cids[:min(len(cids), sparedMax-len(s.spared))] {
		s.spared[dag.KeyOf(c)] = c
		notify.Send(s.sparing)
	}
}

// takeSpared empties the list.
func (s *Store) takeSpared() []cid.Cid {
	s.mu.Lock()
	defer s.mu.Unlock()
	cids := slices.Collect(maps.Values(s.spared))
	s.spared = make(map[dag.Key]cid.Cid)
	return cids
}

// removeSpared repeats removals until ctx ends. The pause grows while blocks stay in use.
func (k *Collector) removeSpared(ctx context.Context) {
	for notify.Wait(ctx, k.store.sparing) {
		for pause := range backoff.Delays(sparedPauseMin, sparedPauseMax) {
			if !backoff.Sleep(ctx, pause) {
				return
			}
			cids := k.store.takeSpared()
			if len(cids) == 0 {
				break
			}
			if err := k.Discard(ctx, cids); err != nil && ctx.Err() == nil {
				k.log.Warn("cannot remove blocks that were in use; gc will", "err", err)
			}
		}
	}
}
