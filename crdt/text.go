package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Text edits a text. Positions count Unicode code points.
type Text struct {
	tx *edit.Tx
	at *edit.Path
}

// Text returns the text under key.
func (m Keys) Text(key string) Text { return Text{m.tx, m.child(key, commit.Text)} }

// Len returns the number of code points.
func (t Text) Len() int { return t.at.Known().Length }

// Before returns the text as it was before the Tx.
func (t Text) Before() string {
	if o := t.tx.Find(t.at); o != nil {
		return o.Content.(*state.Text).String()
	}
	return ""
}

// Make keeps the text in the document while it is empty, until it is removed.
func (t Text) Make() { t.tx.Keep(t.at) }

// Insert inserts s, which must be valid UTF-8, at position pos.
func (t Text) Insert(pos int, s string) { t.tx.InsertText(t.at, pos, s) }

// Delete deletes n code points starting at pos.
func (t Text) Delete(pos, n int) { t.tx.Delete(t.at, pos, n) }

// String returns the text.
func (t Text) String() string {
	before, _ := t.tx.Have(t.at).(*state.Text)
	return before.After(t.tx.Ops(t.at))
}

// SpliceAt applies splices that were made against a version of the text; without heads, against the present one. They
// remove only code points that the version had, and insert next to the same neighbours, so later edits stay intact.
// Only the length of Old counts.
//
// With heads, it must be the text's first edit in the Tx, and earlier edits of the document must be sealed. The Tx
// fails with [ErrMissing] if the version is unknown, compacted, or partly void by now.
func (t Text) SpliceAt(version []commit.ID, splices ...Splice) {
	r := t.tx.Rebase(t.at, version)
	for _, s := range splices {
		r.SpliceText(state.Splice(s))
	}
}

// Rebase applies the differences between two strings to the text, which has evolved from old. It is [Text.SpliceAt] for
// content that no version had as a text, and must be the text's first edit in the Tx.
func (t Text) Rebase(old, new string) {
	t.tx.Carry(t.at, repair.RunsBetween(old, t.Before()), repair.RunsBetween(old, new), []rune(new))
}
