package replica

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// CheckName returns an [ErrName] that says why no document can have a name, or nil.
func CheckName(name string) error { return stored.CheckName(name) }

// Copy is [Workspace.Create] for a document with the content of another, as [Doc.ForkPrivate] copies it. That call
// copies a document out of a workspace. Members get an attachment of the copy only from a device that has it, so fetch
// them afterwards.
func (w *Workspace) Copy(ctx context.Context, from *Doc, name string) (*Doc, error) {
	if from == nil {
		return nil, fmt.Errorf("copy a document: it is nil: %w", ErrUnknown)
	}
	if err := from.stored.Touch(ctx); err != nil {
		return nil, err
	}
	if from.IsWorkspace() {
		return nil, fmt.Errorf("copy %s: it is a workspace; copy its documents, or export it: %w", from.id, crdt.ErrVersion)
	}

	created, err := w.inner.CreateWith(ctx, name, func(wall uint64, beginning []block.Block, head crdt.Head) (blocks []block.Block, last crdt.Head, err error) {
		err = from.stored.WithCopy(ctx, func(core *crdt.Doc) error {
			if err := from.checkReadable(core); err != nil {
				return err
			}
			blocks, last, err = core.ForkOnto(w.index.replica.o.Key, wall, beginning, head)
			return err
		})
		return blocks, last, err
	})
	if err != nil {
		return nil, err
	}
	return w.index.replica.Lookup(created.ID())
}
