package replica

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// Transact is like Update for edits of up to [crdt.TransactionSizeMax]. They may take several commits, which the disk
// and every peer get together or not at all. It returns the commits once they are on disk; ctx does not interrupt
// the write.
//
// It is made for followers: see [Doc.Follow]. f edits the state after the last step that they have received and after
// pending, which are edits of this node that are still being written. The transaction is one further step, labelled
// with origin.
func (d *Doc) Transact(ctx context.Context, origin string, f func(tx *crdt.Tx, pending []Step) error) ([]commit.ID, error) {
	if f == nil {
		return nil, fmt.Errorf("edit %s: the function is nil", d.id)
	}
	return spaces.WhenReleased(ctx, d.place, func() ([]commit.ID, error) { return d.stored.Transact(ctx, origin, f) })
}

// Revert undoes chosen commits of this node: see [crdt.Doc.Revert]. Otherwise it is like Transact.
func (d *Doc) Revert(ctx context.Context, origin string, commits ...commit.ID) ([]commit.ID, error) {
	return spaces.WhenReleased(ctx, d.place, func() ([]commit.ID, error) { return d.stored.Revert(ctx, origin, commits...) })
}

// Find returns a cursor's position in a version: see [crdt.Doc.FindAt].
func (d *Doc) Find(ctx context.Context, c crdt.Cursor, version ...commit.ID) (pos int, err error) {
	err = d.stored.UseSealed(ctx, func(s *stored.State) (err error) {
		pos, err = s.Core.FindAt(c, version...)
		return err
	})
	return pos, err
}

// Blame returns the last change of a value: see [crdt.Doc.Blame].
func (d *Doc) Blame(ctx context.Context, path []string, version ...commit.ID) (b crdt.Blame, err error) {
	err = d.stored.UseSealed(ctx, func(s *stored.State) (err error) {
		b, err = s.Core.Blame(path, version...)
		return err
	})
	if w := d.place.Workspace(); w != nil { // in the document alone, its creator could add a device to any person
		b.Person = w.Team().Person(b.Author)
	}
	return b, err
}
