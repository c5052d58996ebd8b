// Package correction writes the corrections that a replica owes when commits arrive that are concurrent with an undo or
// a migration. Packages undo and migrate compute them, each unaware of the other, and this package orders the two.
//
// Invariant: of the corrections that were computed from one state, only one kind edits an object.
package correction

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/migrate"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/crdt/internal/undo"
)

// Corrector corrects the undos and migrations of one document.
type Corrector struct {
	doc        *core.Doc
	editor     *edit.Editor
	undos      *undo.Undoer
	migrations *migrate.Reviewer
	postponed  []commit.ID // arrivals whose corrections of undos wait for those of migrations
}

// New returns a Corrector that writes through an editor.
func New(d *core.Doc, editor *edit.Editor, undos *undo.Undoer, migrations *migrate.Reviewer) *Corrector {
	return &Corrector{doc: d, editor: editor, undos: undos, migrations: migrations}
}

// IsDue reports whether Correct may have something to do after some commits were applied.
func (c *Corrector) IsDue(applied []block.Block) bool {
	late, undos := c.crossed(applied)
	return c.migrations.IsDue(late) || len(c.postponed) > 0 || slices.ContainsFunc(undos, c.undos.IsOwnUndo)
}

// crossed returns the numbers of the applied and the postponed commits, and the earlier undos that any of them had not
// seen, ascending.
func (c *Corrector) crossed(applied []block.Block) (late, undos []int) {
	h := c.doc.History
	if _, hasEdited := h.Last(c.doc.Author); !hasEdited {
		return nil, nil
	}
	ids := make([]commit.ID, len(applied))
	for i, b := range applied {
		ids[i], _ = commit.IDOf(b.Cid())
	}

	for _, arrival := range [][]commit.ID{c.postponed, ids} {
		numbers := h.Known(arrival)
		late = append(late, numbers...)
		undos = append(undos, h.MissedBy(numbers, func(n int) bool { return len(h.Undos[n]) > 0 })...)
	}
	slices.Sort(undos)
	return late, slices.Compact(undos)
}

// Correct opens the commits with the corrections, if there are any.
func (c *Corrector) Correct(applied []block.Block) error {
	if err := c.doc.History.CheckSealed("correct undos in"); err != nil {
		return err
	}

	// Compute both kinds of corrections. Whenever those of migrations cannot be made, the reviewer is reset, so that a
	// later call reviews them all.
	late, undos := c.crossed(applied)
	migrated, err := c.migrations.Correct(late)
	if err != nil {
		return fmt.Errorf("correct migrations in %s: %w", c.doc.ID, err)
	}
	undone, err := c.undos.Correct(late, undos)
	if err != nil {
		c.migrations.Reset()
		c.postponed = nil
		return fmt.Errorf("correct undos in %s: %w", c.doc.ID, err)
	}

	if len(migrated) == 0 {
		c.postponed = nil
		return c.editor.Upkeep(undone)
	}
	if err := c.editor.Writable(); err != nil {
		c.migrations.Reset()
		return err
	}

	// Both were computed from the present state, so only one may edit an object.
	c.postponed = nil
	if shareAnObject(migrated, undone) {
		c.postponed = c.doc.History.Named(late)
		undone = nil
	}
	return c.editor.Write(edit.Backlog{Edits: migrated, Then: undone})
}

// shareAnObject reports whether two lists of edits change one object. Marks count as their text, whose positions they name.
func shareAnObject(a, b []edit.Edit) bool {
	var changed state.WriteSet
	for _, e := range a {
		changed.Reach(state.FormattedText(e.Target.Names()))
	}
	return slices.ContainsFunc(b, func(e edit.Edit) bool {
		return e.Target.Name.Kind != commit.Map && changed.Covers(state.FormattedText(e.Target.Names()))
	})
}
