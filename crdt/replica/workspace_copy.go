package replica

import (
	"context"
	"crypto/ed25519"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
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

// CreateWith is [Workspace.Create] for a document whose first edit is stored in the same write, so that no reader or crash
// finds it without. first makes that edit to the empty document, which has these heads. It must not call the workspace.
func (w *Workspace) CreateWith(ctx context.Context, name string, first func(tx *crdt.Tx, heads []commit.ID) error) (*Doc, error) {
	if first == nil {
		return w.Create(ctx, name)
	}
	created, err := w.inner.CreateWith(ctx, name, func(wall uint64, beginning []block.Block, head crdt.Head) ([]block.Block, crdt.Head, error) {
		return appendFirstEdit(w.index.replica.o.Key, wall, beginning, head, first)
	})
	if err != nil {
		return nil, err
	}
	return w.index.replica.Lookup(created.ID())
}

// appendFirstEdit adds a key and an edit to the beginning of a private document, and returns the new head too.
func appendFirstEdit(key ed25519.PrivateKey, wall uint64, blocks []block.Block, head crdt.Head, edit func(*crdt.Tx, []commit.ID) error) ([]block.Block, crdt.Head, error) {
	id, _ := commit.IDOf(blocks[0].Cid()) // Apply refuses any other block
	core := crdt.New(id, commit.AuthorOf(key), nil)
	if _, err := core.Apply(blocks, []crdt.Head{head}); err != nil {
		return nil, head, err
	}
	rekey, head, err := core.Rekey(key, wall)
	if err != nil {
		return nil, head, err
	}
	if err := core.Transact(func(tx *crdt.Tx) error { return edit(tx, []commit.ID{head.ID}) }); err != nil {
		return nil, head, err
	}

	// A large edit spans several commits.
	blocks = append(blocks, rekey)
	for {
		b, sealed, err := core.Seal(key, wall)
		if err != nil || b.Size() == 0 {
			return blocks, head, err
		}
		blocks, head = append(blocks, b), sealed
	}
}
