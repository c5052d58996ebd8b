package node

import (
	"context"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/inplace"
)

// openFiles puts the references into users' files on top of the blocks that are stored by value.
func (n *Node) openFiles(ctx context.Context, copies blockstore.Store) (err error) {
	n.files, err = inplace.Open(ctx, inplace.Options{Copies: copies, State: n.state, Logger: n.log,
		BeforeSave: func(ctx context.Context) error {
			if n.readOnly {
				return ErrReadOnly
			}
			if err := n.upgrade(); err != nil {
				return err
			}
			return n.keeper.RecordInPlace(ctx)
		}})
	return err
}
