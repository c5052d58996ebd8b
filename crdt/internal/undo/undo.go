// Package undo computes the edits that take back an author's commits.
//
// An undo is a commit that names its targets. In a text or list one operation takes their effect away. Its other edits are
// the difference between the present state and that of a supposed history, in which the targets have no effect. Package
// state computes that by a rollback.
//
// Read undo.go first, which chooses the targets with the help of ledger.go. direct.go undoes mere typing. For all else
// supposition.go makes the histories, and revert.go the edits. Texts
// need sequences.go and marks.go, and across a horizon copies.go. Items of trees need items.go, and keys with several kinds
// kinds.go. correct.go and counters.go repair an undo that has crossed a concurrent edit. erase.go uses the same means
// for another end.
//
// Invariant: no change is reverted twice, and later edits by others stay.
package undo

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// RevertMax is the maximum number of commits that [Undoer.Revert] takes: one commit must list them all.
const RevertMax = 2048

// Undoer undoes the commits of a document's author. It stores nothing: the history links each undo to its targets.
type Undoer struct {
	doc    *core.Doc
	editor *edit.Editor
	texts  *richtext.Texts
	known  *ledger // nil until it is needed
}

// New returns an Undoer that writes through an editor.
func New(d *core.Doc, editor *edit.Editor, texts *richtext.Texts) *Undoer {
	return &Undoer{doc: d, editor: editor, texts: texts}
}

// Undo reverts the author's latest transaction that is not yet undone.
func (u *Undoer) Undo() error {
	if err := u.doc.CheckReady("undo in"); err != nil {
		return err
	}
	h, l := u.doc.History, u.ledger()
	return u.undo(l.mine, &l.passedByUndo, func(mine []int, i int) (targets []int, done bool, err error) {
		n := mine[i]
		if h.Undos[n] != nil || l.isUndone(n) || len(u.withoutMigrations(mine[i:i+1])) == 0 {
			return nil, false, nil
		}
		edits, err := u.doc.Edited(n)
		if !edits {
			return nil, false, err
		}
		first, err := u.firstOfTransaction(mine, i)
		return u.withoutMigrations(mine[first : i+1]), true, err
	})
}

// Redo reverts the author's latest Undo that is not yet redone. The error is [history.ErrMissing] if
// there is none, or if the author has edited since.
func (u *Undoer) Redo() error {
	if err := u.doc.CheckReady("undo in"); err != nil {
		return err
	}
	h, l := u.doc.History, u.ledger()
	return u.undo(l.mine, &l.passedByRedo, func(mine []int, i int) (targets []int, done bool, err error) {
		n := mine[i]
		if h.Undos[n] == nil {
			edits, err := u.doc.Edited(n)
			return nil, edits && len(u.withoutMigrations(mine[i:i+1])) > 0, err
		}
		if l.isUndone(n) || u.doc.IsUpkeep(n) || slices.ContainsFunc(h.Undos[n], func(t int) bool { return h.Undos[t] != nil }) {
			return nil, false, nil
		}
		// An Undo that needed several commits is redone as a whole.
		first := i
		for first > 0 && !l.isUndone(mine[first-1]) && slices.ContainsFunc(h.Undos[mine[first-1]], func(t int) bool { return slices.Contains(h.Undos[n], t) }) {
			first--
		}
		return mine[first : i+1], true, nil
	})
}

// undo passes the author's commits to choose, the newest first, until it returns targets or done. It reverts the
// targets. It skips the range of commits that the last call has passed, and updates it.
func (u *Undoer) undo(mine []int, passed *causal.Span, choose func(mine []int, i int) (targets []int, done bool, err error)) error {
	h := u.doc.History
	for i := len(mine) - 1; i >= 0; i-- {
		if passed.First <= i && i < passed.End {
			i = passed.First
			continue
		}
		n := mine[i]
		if n == 0 {
			break // nothing before it is here
		}
		if u.doc.IsVoid(n) {
			continue
		}
		targets, done, err := choose(mine, i)
		if err != nil {
			return fmt.Errorf("undo in %s: %w", u.doc.ID, err)
		}
		if len(targets) > 0 {
			*passed = causal.Span{First: i + 1, End: len(mine)}
			return u.revert(targets)
		}
		if done {
			break
		}
	}
	if h.Compacted() {
		return fmt.Errorf("undo in %s: %w, or %w", u.doc.ID, history.ErrMissing, history.ErrBeforeHorizon)
	}
	return fmt.Errorf("undo in %s: %w", u.doc.ID, history.ErrMissing)
}

// Revert is like Undo for chosen commits of the author. It ignores those that are undone, void or unknown.
func (u *Undoer) Revert(commits ...commit.ID) error {
	if err := u.doc.History.CheckSealed("undo in"); err != nil {
		return err
	}
	if len(commits) > RevertMax {
		return fmt.Errorf("undo %d commits in %s: the limit is %d: %w", len(commits), u.doc.ID, RevertMax, edit.ErrFull)
	}
	h, l := u.doc.History, u.ledger()
	targets := slices.DeleteFunc(h.Known(commits), func(n int) bool { return n == 0 || l.isUndone(n) || u.doc.IsVoid(n) })
	targets = u.withoutMigrations(targets)
	if len(targets) == 0 {
		return fmt.Errorf("undo in %s: %w", u.doc.ID, history.ErrMissing)
	}
	if i := slices.IndexFunc(targets, func(n int) bool { return h.AuthorOf(n) != u.doc.Author }); i >= 0 {
		return fmt.Errorf("undo in %s: commit %s has another author: %w", u.doc.ID, h.IDs[targets[i]], rules.ErrRole)
	}
	return u.revert(targets)
}

// revert makes edits that undo some commits by the author.
func (u *Undoer) revert(targets []int) error {
	if err := u.editor.Writable(); err != nil {
		return err
	}
	edits, err := u.direct(targets)
	if err == nil && edits == nil {
		edits, err = u.supposed(targets)
	}
	if err != nil {
		return fmt.Errorf("undo in %s: %w", u.doc.ID, err)
	}

	err = u.editor.Write(edit.Backlog{Edits: edits, Undone: u.doc.History.Named(targets)})
	if err != nil {
		u.editor.Discard()
	}
	return err
}

// supposed returns the edits that lead to the state of a history without some commits.
func (u *Undoer) supposed(targets []int) ([]edit.Edit, error) {
	r := u.newReverting(targets[0], targets, u.transitionFor(targets))
	for _, n := range targets {
		r.touch(r.Touched, n)
	}
	r.Fail(r.touchHidden())
	r.touchErased(r.transition.from.skipped, func(live []state.Name) bool {
		return r.Touched.Covers(live) && !u.doc.State.Root.Descend(live).IsThere()
	})
	return r.inverse(targets)
}
