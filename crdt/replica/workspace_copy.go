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

// CreateWith is [Workspace.Create] for a document whose content is stored in the same write, so that no reader or crash
// finds it without. fill writes that content into an empty document in memory, which has these heads.
func (w *Workspace) CreateWith(ctx context.Context, name string, fill func(tx *crdt.Tx, heads []commit.ID) error) (*Doc, error) {
	if err := w.Index().stored.Alive(); err != nil {
		return nil, err
	}
	if fill == nil {
		return nil, fmt.Errorf("create %.80q: the function is nil", name)
	}
	key := w.index.replica.o.Key
	draft, err := newDraft(key, fill)
	if err != nil {
		return nil, fmt.Errorf("create %.80q: %w", name, err)
	}

	created, err := w.inner.CreateWith(ctx, name, func(wall uint64, beginning []block.Block, head crdt.Head) ([]block.Block, crdt.Head, error) {
		return draft.ForkOnto(key, wall, beginning, head)
	})
	if err != nil {
		return nil, err
	}
	return w.index.replica.Lookup(created.ID())
}

// newDraft returns a sealed document in memory with some content.
func newDraft(key ed25519.PrivateKey, fill func(*crdt.Tx, []commit.ID) error) (*crdt.Doc, error) {
	first, head, err := crdt.Create(key, crdt.Genesis{})
	if err != nil {
		return nil, err
	}
	draft := crdt.New(head.ID, commit.AuthorOf(key), nil)
	if _, err := draft.Apply([]block.Block{first}, []crdt.Head{head}); err != nil {
		return nil, err
	}
	if err := draft.Transact(func(tx *crdt.Tx) error { return fill(tx, []commit.ID{head.ID}) }); err != nil {
		return nil, err
	}

	for { // a large edit spans several commits
		if b, _, err := draft.Seal(key, 0); err != nil || b.Size() == 0 {
			return draft, err
		}
	}
}
