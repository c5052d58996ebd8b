package holders

import (
	"context"
	"slices"

	"github.com/ipfs/go-cid"
)

// Secrets returns a test for the stored blocks whose CIDs no stranger may learn: the private ones, and those of
// legacy tickets, for which the CID is all that a reader needs. Later legacy tickets are not covered.
func (h *Holders) Secrets(ctx context.Context) func(cid.Cid) bool {
	legacy := lookup(h, func(r keyring) (list []*held) {
		for _, t := range r.byScope {
			if !t.Proof && r.withRoot(t.Root) != nil {
				list = append(list, t)
			}
		}
		return list
	})
	for _, t := range legacy {
		h.explore(ctx, t)
	}
	return func(c cid.Cid) bool {
		return h.o.Labels.Private(ctx, c) || slices.ContainsFunc(legacy, func(t *held) bool { return t.dag.has(c) })
	}
}
