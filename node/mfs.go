package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/mfsroot"
)

// ErrMFSChanged means that the root of MFS is no longer the one that SetMFSRoot was to replace.
var ErrMFSChanged = mfsroot.ErrChanged

// MFSRoot is the state of MFS, the mutable folder of Kubo's files API. Its stored blocks are kept like those of a pin,
// but private ones stay private. The zero MFSRoot is an empty folder.
type MFSRoot struct {
	Cid cid.Cid
	// Complete declares that every block below Cid is stored. Verify and backups then report a missing one, and GC
	// refuses to run while an inner block is lost.
	Complete bool
	// Restored lists the folders that Restore found while MFS was not empty. They are kept too.
	Restored []cid.Cid
}

// MFSRoot returns the state of MFS.
func (n *Node) MFSRoot(ctx context.Context) (_ MFSRoot, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return MFSRoot{}, fmt.Errorf("read the root of MFS: %w", err)
	}
	defer call.End(&err)
	r, err := n.mfs.Get(ctx)
	if err != nil {
		return MFSRoot{}, fmt.Errorf("read the root of MFS: %w", err)
	}
	return MFSRoot(r), nil
}

// SetMFSRoot replaces the state of MFS if it is still old, and fails with ErrMFSChanged otherwise. On success the
// state is on disk. Until then the caller protects the new blocks, by Stage or Session.Hold.
func (n *Node) SetMFSRoot(ctx context.Context, old, next MFSRoot) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("set the root of MFS: %w", err)
	}
	defer call.End(&err)
	if slices.Contains(next.Restored, cid.Undef) {
		err = block.ErrUndefined
	} else if n.readOnly {
		err = ErrReadOnly
	} else if err = n.upgrade(); err == nil {
		err = n.mfs.Swap(ctx, mfsroot.Record(old), mfsroot.Record(next))
	}
	if err != nil {
		return fmt.Errorf("set the root of MFS: %w", err)
	}
	return nil
}
