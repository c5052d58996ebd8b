package dag

import (
	"context"
	"slices"

	"github.com/ipfs/go-cid"
)

// Changes walks the DAG below next level by level, and skips the subtrees that the stored DAG below old has at the
// same level or above. So it costs the difference of two versions, not their size. old may be undefined.
//
// visit gets the new blocks of a level, and returns those of their links that are to be followed.
func (w Walker) Changes(ctx context.Context, old, next cid.Cid, visit func(level []cid.Cid) (links []cid.Cid, _ error)) (err error) {
	// The two DAGs are descended in step, and olds and news are their current levels. known has the blocks seen so far
	// on either side. shared has those that the new DAG has met when they were known already.
	known, shared := map[cid.Cid]bool{old: true}, make(map[cid.Cid]bool)
	for olds, news := []cid.Cid{old}, []cid.Cid{next}; ; {
		// Visit the blocks of this level that are not known yet.
		news = slices.DeleteFunc(news, func(c cid.Cid) bool {
			shared[c], known[c] = known[c], true
			return shared[c]
		})
		if len(news) == 0 {
			return nil
		}
		if news, err = visit(news); err != nil {
			return err
		}

		// Descend in the old DAG, but not into shared blocks: the new DAG has skipped their subtrees.
		replaced := slices.DeleteFunc(olds, func(c cid.Cid) bool { return shared[c] || !c.Defined() })
		olds = nil
		for _, c := range replaced {
			n, err := w.Load(ctx, c)
			if err != nil {
				return err
			}
			for _, l := range n.Links {
				if !known[l.Cid] {
					known[l.Cid] = true
					olds = append(olds, l.Cid)
				}
			}
		}
	}
}
