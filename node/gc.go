package node

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/internal/retain"
)

// Errors of collection and eviction that callers decide on.
var (
	// ErrCollecting means that a collection runs already.
	ErrCollecting = retain.ErrCollecting
	// ErrUnknownRoots means that a newer program has used the repo, and may keep blocks in a way that this
	// one does not know. Nothing is collected or evicted.
	ErrUnknownRoots = retain.ErrUnknownKind
)

// GCOptions says how to collect.
type GCOptions struct {
	// DryRun counts garbage and deletes nothing.
	DryRun bool
}

// GCResult counts what a collection found.
type GCResult struct {
	Kept    int   `json:"kept"`    // blocks
	Removed int   `json:"removed"` // blocks; with DryRun those that would be
	Freed   int64 `json:"freed"`   // bytes in removed blocks
}

// GC removes the blocks that no pin, share or unfinished download reaches and no running call uses.
// Reads and adds go on meanwhile. It removes nothing at all when it cannot prove the set
// of pins complete (ErrPinsDamaged) or cannot read an inner block of a pinned
// DAG, because then it does not know what is garbage.
func (n *Node) GC(ctx context.Context, o GCOptions) (_ GCResult, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return GCResult{}, fmt.Errorf("collect garbage: %w", err)
	}
	defer call.End(&err)
	res, err := n.keeper.GC(ctx, o.DryRun)
	return GCResult(res), err
}
