package crdt

import (
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
)

// backlog is the edits of an Undo or Transact that are in no commit yet.
type backlog struct {
	undone []commit.ID // the commits that the edits undo; each new commit names at least one; nil for Transact
	edits  []edit
	then   []edit // of upkeep, which follow the others
	upkeep bool   // they undo the empty commit before them: see Doc.upkeep
}

// openBacklog opens a commit with as much of the backlog as it can hold. previous is the commit with the preceding
// edits, or nil.
func (d *Doc) openBacklog(previous *commit.ID) error {
	r := d.backlog
	if len(r.edits) == 0 && len(r.then) > 0 {
		return d.upkeep(r.then)
	}
	// Upkeep is written as the undo of the empty commit that was just sealed.
	if r.upkeep && r.undone == nil {
		r.undone = []commit.ID{*previous}
	}

	// The commit begins by saying what it belongs to: an undo names its targets, and a transaction its previous commit.
	tx := newTx(d)
	// A value that has once filled a commit must still fit together with the OpUndo.
	tx.room = editSize + len(commit.ID{})
	for _, id := range r.undone {
		tx.add(nil, commit.Op{Code: commit.OpUndo, Data: id[:]})
	}
	if r.undone == nil && previous != nil {
		tx.add(nil, commit.Op{Code: commit.OpFrom, Data: previous[:]})
	}

	// Later commits name only the first target. If this one names several, the next has more room, so it is no failure
	// if no edit fits here.
	again := len(r.undone) <= 1
	r.undone = r.undone[:min(1, len(r.undone))]

	left := len(r.edits)
	// A commit holds the edits of at most one migration, which it identifies by clearing the register of that name.
	mark := ""
	if left > 0 && r.edits[0].isMarked() {
		mark = r.edits[0].mark
		tx.clear(tx.path(nil, name{mark, commit.Register}))
	}
	if repair.IsNamed(mark) {
		tx.clear(tx.path(nil, name{repair.RankedKey, commit.Register}))
		tx.room += editSize + objectSize + len(repair.RankedKey)
	}

	// Take edits until the commit is full, or the next one belongs in another commit.
	for len(r.edits) > 0 && r.edits[0].mark == mark {
		target := tx.importPath(r.edits[0].target)
		op, ready := tx.stamped(r.edits[0])
		if size, objects := tx.cost(target, op); !ready || tx.size+size > opsMax+tx.room || tx.objects+objects > commit.ObjectsMax {
			break
		}
		tx.add(target, op)
		r.edits = r.edits[1:]
	}

	if len(r.edits)+len(r.then) == 0 {
		d.backlog = nil
	} else if again && len(r.edits) == left {
		return fmt.Errorf("undo in %s: an edit of %d bytes is too large: %w", d.id, len(r.edits[0].op.Data), ErrFull)
	}
	return d.take(tx)
}

// importPath returns this Tx's path for a path of another Tx.
func (tx *Tx) importPath(p *path) *path {
	if p == nil {
		return nil
	}
	return tx.path(tx.importPath(p.parent), p.name)
}
