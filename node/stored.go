package node

import (
	"context"

	"github.com/ipfs/go-cid"
)

// IsStored reports whether the repo has the whole DAG below root, once the blocks that have arrived are written. A
// successful Get does not prove that, since it goes on when the repo is full. The caller holds root.
func (n adapterAPI) IsStored(ctx context.Context, root cid.Cid) (bool, error) {
	return admitCall(ctx, n.Node, "look for the blocks of "+root.String(), func(ctx context.Context) (bool, error) {
		if err := n.flush(ctx); err != nil {
			return false, err
		}
		_, isWhole, err := n.collector.Survey(ctx, root)
		return isWhole, err
	})
}
