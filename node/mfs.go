package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node/internal/store/mfsroot"
)

// MFSRoot returns the state of MFS.
func (n adapterAPI) MFSRoot(ctx context.Context) (adapter.MFSRoot, error) {
	r, err := admitCall(ctx, n.Node, "read the root of MFS", n.mfs.Get)
	return adapter.MFSRoot(r), err
}

// SetMFSRoot replaces the state of MFS if it is still old, and fails with adapter.ErrMFSChanged otherwise. On success the
// state is on disk. Until then the caller protects the new blocks, by Stage or Session.Hold.
func (n adapterAPI) SetMFSRoot(ctx context.Context, old, next adapter.MFSRoot) error {
	return n.do(ctx, "set the root of MFS", func(ctx context.Context) (err error) {
		if slices.Contains(next.Restored, cid.Undef) {
			err = block.ErrUndefined
		} else if n.readOnly {
			err = ErrReadOnly
		} else {
			err = n.mfs.Swap(ctx, mfsroot.Record(old), mfsroot.Record(next))
		}
		if errors.Is(err, mfsroot.ErrChanged) {
			err = adapter.ErrMFSChanged
		}
		return err
	})
}

// deferredMFS is the state of DeferMFS.
type deferredMFS struct {
	flush   atomic.Pointer[func(context.Context) error]
	closing atomic.Bool
}

// DeferMFS declares that the caller keeps changes of MFS in memory, and that flush stores them. Backup, Restore and
// Close call the latest such function first; a second Close interrupts it. After an error of DeferMFS the caller must
// not keep the changes back.
func (n adapterAPI) DeferMFS(flush func(context.Context) error) error {
	err := n.life.Err()
	switch {
	case err != nil:
	case flush == nil:
		err = errors.New("the function is nil")
	case n.readOnly:
		err = ErrReadOnly
	default:
		n.deferredMFS.flush.Store(&flush)
		if !n.deferredMFS.closing.Load() {
			return nil
		}
		err = ErrClosed
	}
	return fmt.Errorf("defer changes of MFS: %w", err)
}

// flushMFS logs its error, since a backup or restore goes on: a full or damaged repo needs them most.
func (n *Node) flushMFS(ctx context.Context) error {
	if n.life == nil {
		return nil
	}
	if flush := n.deferredMFS.flush.Load(); flush != nil {
		if err := (*flush)(ctx); err != nil {
			n.log.Error("cannot store the unflushed changes of MFS", "err", err)
			return fmt.Errorf("flush MFS: %w", err)
		}
	}
	return nil
}
