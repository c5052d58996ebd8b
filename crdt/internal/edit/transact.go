package edit

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// TransactionSizeMax is the maximum size of the edits of [Editor.Transact] in bytes.
const TransactionSizeMax = 32 << 20

// Transact is like Update for edits that may need several commits. Earlier edits must be sealed.
func (e *Editor) Transact(tx *Tx, f func() error) error {
	id := e.doc.ID
	if err := e.doc.History.CheckSealed("edit"); err != nil {
		return err
	}
	if err := e.run(tx, f); err != nil {
		return err
	}
	if !tx.Full() && !slices.ContainsFunc(tx.Edits, Edit.isMarked) && !slices.ContainsFunc(tx.Edits, Edit.isDraft) {
		return e.take(tx)
	}

	if tx.size > TransactionSizeMax {
		return fmt.Errorf("edit %s: %d bytes of edits exceed the limit of %d; split them, or use an attachment: %w",
			id, tx.size, TransactionSizeMax, ErrFull)
	}
	edits := InPieces(draftsLast(tx.Edits))
	for _, x := range edits {
		if len(x.Op.Data) <= state.PieceMax {
			continue
		}
		if path := x.Target.keys(); len(x.Op.Data) > ValueSizeMax(path...) {
			return fmt.Errorf("edit %s: the value at %q has %d bytes, and the limit is %d; use a text or an attachment: %w",
				id, path, len(x.Op.Data), ValueSizeMax(path...), ErrFull)
		}
	}
	sortByMarker(edits)
	return e.Write(Backlog{Edits: edits})
}

// InPieces returns the edits with each long insertion split into several.
func InPieces(edits []Edit) (pieces []Edit) {
	for _, e := range edits {
		pieces = appendPieces(pieces, e)
	}
	return pieces
}

// appendPieces appends an edit, or several if it is a long insertion or replacement.
func appendPieces(edits []Edit, e Edit) []Edit {
	if !e.Op.Code.MakesElements() || len(e.Op.Data) <= state.PieceMax {
		return append(edits, e)
	}
	pos := e.Op.Pos
	for piece, n := range state.NewObject(nil, e.Target.Name).Content.(state.Sequence).Pieces(e.Op.Data) {
		edits = append(edits, Edit{e.Target, commit.Op{Code: e.Op.Code, Pos: pos, Count: n, Data: piece}, e.Marker})
		pos += n
	}
	return edits
}

// sortByMarker puts conversions first, then named migrations, and then the other edits.
func sortByMarker(edits []Edit) {
	rank := func(e Edit) int {
		switch e.Marker {
		case marker.Migration:
			return 0
		case "":
			return 2
		}
		return 1
	}
	slices.SortStableFunc(edits, func(a, b Edit) int { return cmp.Compare(rank(a), rank(b)) })
}

// isDraft reports whether the edit writes a mark that has yet to get its version.
func (e Edit) isDraft() bool {
	return e.Target != nil && e.Target.Parent != nil && e.Target.Parent.Name.HoldsMarks() && anchor.IsDraft(e.Op)
}

// draftsLast orders edits so that the marks of all texts need only one further commit.
func draftsLast(edits []Edit) []Edit {
	var drafts []Edit
	for _, e := range edits {
		if e.isDraft() {
			drafts = append(drafts, e)
		}
	}
	return append(slices.DeleteFunc(edits, Edit.isDraft), drafts...)
}

// stamped returns an edit's operation for the commit of this Tx. ok is false for a mark whose text that commit changes.
func (tx *Tx) stamped(e Edit) (op commit.Op, ok bool) {
	if !e.isDraft() {
		return e.Op, true
	}
	h := tx.doc.History
	text, _ := e.Target.Parent.Name.MarkedText()
	p := tx.Path(tx.ImportPath(e.Target.Parent.Parent), text)
	return anchor.Stamp(e.Op, h.Named(h.ByID(tx.doc.Rules.Tips()))), !p.edited && !p.Cleared
}
