package edit

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Backlog is edits that may need several commits.
type Backlog struct {
	Edits  []Edit      // any reverts first
	Undone []commit.ID // the commits that the edits undo; each new commit names at least one; nil for a transaction
	Then   []Edit      // of upkeep, which follow the others
}

// backlog is the part of a Backlog that is in no commit yet.
type backlog struct {
	Backlog
	upkeep bool // the edits undo the empty commit before them: see Editor.Upkeep
}

// Write opens the first commit of a backlog, and Seal opens the others. The caller has checked Writable.
func (e *Editor) Write(b Backlog) error {
	if err := e.checkReserved(b.Edits); err != nil {
		return err
	}
	e.backlog = &backlog{Backlog: b}
	return e.openBacklog(nil)
}

// Discard drops the backlog of a Write that has failed.
func (e *Editor) Discard() { e.backlog = nil }

// Upkeep opens the commits for edits that no user has made. They are written as the undo of an empty commit, because
// every release leaves an undo out when it computes the changes of an earlier commit.
func (e *Editor) Upkeep(edits []Edit) error {
	if len(edits) == 0 {
		return nil
	}
	if err := e.Writable(); err != nil {
		return err
	}
	e.begin(e.doc.Rules.Tips())
	e.backlog = &backlog{Backlog: Backlog{Edits: edits}, upkeep: true}
	return nil
}

// openBacklog opens a commit with as much of the backlog as it can hold. previous is the commit with the preceding
// edits, or nil.
func (e *Editor) openBacklog(previous *commit.ID) error {
	r := e.backlog
	if len(r.Edits) == 0 && len(r.Then) > 0 {
		return e.Upkeep(r.Then)
	}
	// Upkeep is written as the undo of the empty commit that was just sealed.
	if r.upkeep && r.Undone == nil {
		r.Undone = []commit.ID{*previous}
	}

	// The commit begins by saying what it belongs to: an undo names its targets, and a transaction its previous commit.
	tx := NewTx(e.doc)
	// A value that has once filled a commit must still fit together with the OpUndo.
	tx.room = editSize + len(commit.ID{})
	for _, id := range r.Undone {
		tx.Add(nil, commit.Op{Code: commit.OpUndo, Data: id[:]})
	}
	if r.Undone == nil && previous != nil {
		tx.Add(nil, commit.Op{Code: commit.OpFrom, Data: previous[:]})
	}

	left := len(r.Edits)
	reverts := r.beginsWithRevert()
	// A commit holds the edits of at most one migration, which it identifies by clearing the register of that name.
	mark := ""
	if left > 0 && r.Edits[0].isMarked() {
		mark = r.Edits[0].Marker
		tx.Clear(tx.Path(nil, state.Name{Key: mark, Kind: commit.Register}))
	}
	if marker.IsNamed(mark) {
		tx.Clear(tx.Path(nil, state.Name{Key: marker.RankedKey, Kind: commit.Register}))
		tx.room += editSize + objectSize + len(marker.RankedKey)
	}

	// Take edits until the commit is full, or the next one belongs in another commit.
	for len(r.Edits) > 0 && r.Edits[0].Marker == mark {
		target := tx.ImportPath(r.Edits[0].Target)
		op, ready := tx.stamped(r.Edits[0])
		if size, objects := tx.cost(target, op); !ready || tx.size+size > opsMax+tx.room || tx.objects+objects > commit.ObjectsMax {
			break
		}
		tx.Add(target, op)
		r.Edits = r.Edits[1:]
	}

	if reverts {
		if err := e.beginRevert(r.Undone); err != nil {
			return err
		}
	}

	// Later commits name only the first target, unless they have reverts. If this one names several, the next has more
	// room, so it is no failure if no edit fits here.
	again := len(r.Undone) <= 1
	if !r.beginsWithRevert() {
		r.Undone = r.Undone[:min(1, len(r.Undone))]
	}
	if len(r.Edits)+len(r.Then) == 0 {
		e.backlog = nil
	} else if again && len(r.Edits) == left {
		return fmt.Errorf("undo in %s: an edit of %d bytes is too large: %w", e.doc.ID, len(r.Edits[0].Op.Data), ErrFull)
	}
	return e.take(tx)
}

func (b *Backlog) beginsWithRevert() bool {
	return len(b.Edits) > 0 && b.Edits[0].Op.Code == commit.OpRevert
}

// beginRevert opens a commit that can revert some others.
func (e *Editor) beginRevert(targets []commit.ID) error {
	d := e.doc
	if n := len(d.Rules.Tips()); n >= commit.ParentsMax {
		return fmt.Errorf("undo in %s: %d heads: %w", d.ID, n, ErrHeads)
	}
	parent, _ := d.OldParent(d.History.Known(targets))
	e.begin(slices.Sorted(slices.Values(append([]int{parent}, d.Rules.Tips()...))))
	e.open.reverts = true
	return nil
}
