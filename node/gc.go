package node

import (
	"context"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// Errors of garbage collection and eviction.
var (
	// ErrCollecting means that a garbage collection is already running.
	ErrCollecting = retain.ErrCollecting
	// ErrUnknownRoots means that a newer version has used the repo and may have recorded an unknown kind of root.
	// Nothing is collected or evicted.
	ErrUnknownRoots = retain.ErrUnknownKind
)

// GCOptions configure GC.
type GCOptions struct {
	// DryRun counts garbage and deletes nothing.
	DryRun bool
}

// GCResult is the result of GC.
type GCResult struct {
	Kept    int   `json:"kept"`    // blocks
	Removed int   `json:"removed"` // blocks; with DryRun, removable ones
	Freed   int64 `json:"freed"`   // bytes in removed blocks; 0 if a backup keeps them on disk

	// Reclaimed is the disk space in bytes that was given back. A segment file is rewritten once half of it is garbage,
	// so this may be less than Freed, or include blocks of earlier collections.
	Reclaimed int64 `json:"reclaimed,omitzero"`
	// Pending is the disk space in bytes that removed blocks still take.
	Pending int64 `json:"pending,omitzero"`
	// BackupSince is the start of a running backup, during which no space is given back. It is zero if none runs.
	BackupSince time.Time `json:"backup_since,omitzero"`
}

// GC removes the blocks that no root, such as a pin or a share, reaches and no running call uses. Reads and adds
// continue meanwhile. It removes nothing if it cannot prove the pin set complete (ErrPinsDamaged) or cannot read an
// inner block of a pinned DAG, since garbage is then unknown.
func (n *Node) GC(ctx context.Context, o GCOptions) (_ GCResult, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return GCResult{}, fmt.Errorf("collect garbage: %w", err)
	}
	defer call.End(&err)

	if s, onDisk := n.state.(*repo.State); onDisk && !o.DryRun {
		s.RemoveCopies()
		defer n.tidyState(s)
	}
	res, err := n.collector.GC(ctx, o.DryRun)
	return GCResult(res), err
}

// Free removes the blocks below root that no root reaches, and gives their space back as far as that is worth a rewrite.
// A block that a running call uses goes after that call. Unlike GC, it walks only this content and leaves other cache alone.
func (n adapterAPI) Free(ctx context.Context, root cid.Cid) error {
	return n.admit(ctx, "free "+root.String(), func(ctx context.Context) error {
		if err := n.flush(ctx); err != nil { // a cancelled fetch may have blocks to write
			return err
		}
		if err := n.collector.Remove(ctx, root); err != nil {
			return err
		}
		return n.collector.Discard(ctx, nil) // Remove leaves the segments as large as they were
	})
}

// tidyState frees the space of deleted records. Its failure takes nothing from the collection before it.
func (n *Node) tidyState(s *repo.State) {
	if err := s.Tidy(); err != nil {
		n.log.Warn("free the space of deleted records", "err", err)
	}
}
