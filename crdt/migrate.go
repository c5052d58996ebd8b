package crdt

import (
	"cmp"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
)

// A migration is edits that several members may make concurrently, and that must count once. It has commits of its own,
// which begin by clearing a register in the root that never has a value. Releases that do not know this mark merge them
// as ordinary edits.
// Package repair computes their corrections, and migrate_review.go decides when.
const migrationMark = repair.MigrationMark

// Migrate makes the edits of f a migration, in a Tx of [Doc.Transact]. No undo reverts it. Its author corrects it when
// concurrent commits arrive ([Doc.CorrectUndos]), or another writer after the author's removal:
//
//   - Its registers yield to concurrent edits.
//   - Of concurrent migrations with one name, only one adds to a counter, and equal insertions stay once.
//   - Where one of them has read newer content than the others, its result stands.
//   - If it becomes void, the counters and texts that valid edits have changed keep their migrated content.
//
// The name "" is for conversions, which replace a value by an equal one of another kind. Conversions are applied first,
// then named migrations, then the other edits of the Tx, so none may depend on a later one.
func (tx *Tx) Migrate(name string, f func()) {
	if tx.detached() {
		return
	}
	outer := tx.mark
	tx.mark = migrationMark + name
	defer func() { tx.mark = outer }()
	f()
}

// sortByMark puts edits in the order that Migrate promises.
func sortByMark(edits []edit) {
	rank := func(e edit) int {
		switch e.mark {
		case migrationMark:
			return 0
		case "":
			return 2
		}
		return 1
	}
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Compare(rank(a), rank(b)) })
}

// withoutMigrations removes the commits that no undo reverts. Those that cannot be read stay, and fail the undo.
func (d *Doc) withoutMigrations(commits []int) []int {
	f := &rollback{doc: d, from: d.source(nil)}
	return slices.DeleteFunc(slices.Clone(commits), func(n int) bool { return f.markOf(n) != "" && !f.isLoneLineEnd(n) })
}

// isLoneLineEnd reports whether a commit has ended a line that no other has. An undo may remove such a "\n", while one
// with a rival may hold the formats of both.
func (f *rollback) isLoneLineEnd(n int) bool {
	if f.markOf(n) != repair.LineEndMark {
		return false
	}

	var ended writeSet
	for path, op := range f.edits(n) {
		if op.Code == commit.OpInsert {
			ended.reach(path)
		}
	}

	h := f.doc.history
	before, after := h.graph.Base(n)
	for other := before + 1; other < after; other++ {
		isConcurrent := !h.graph.Contains([]int{max(n, other)}, min(n, other))
		if !isConcurrent || f.markOf(other) != repair.LineEndMark {
			continue
		}
		for path, op := range f.edits(other) {
			if op.Code == commit.OpInsert && ended.covers(path) {
				return false
			}
		}
	}
	return true
}

// markOf returns the mark of a migration, a repair or a trail, or "" for any other commit.
func (f *rollback) markOf(n int) string {
	h := f.doc.history
	known := n < len(h.markKnown) && h.markKnown[n]
	if known || n == 0 || h.private.isLocked(n) {
		return h.commitMarks[n]
	}

	_, ops, err := f.from.commit(h.ids[n])
	if err != nil {
		f.fail(err)
		return ""
	}
	h.noteMark(n, ops)
	return h.commitMarks[n]
}

// noteMark records the mark of a commit, which spares markOf reading it. A mark counts only if the commit's first operation
// on any object clears it.
func (h *history) noteMark(n int, ops *commit.Ops) {
	h.markKnown = append(h.markKnown, make([]bool, max(0, n+1-len(h.markKnown)))...)
	h.markKnown[n] = true

	if n == 0 || len(ops.Objects) == 0 || ops.Objects[0].Kind != commit.Register {
		return
	}
	mark := ops.Objects[0].Key
	if !strings.HasPrefix(mark, migrationMark) && !repair.IsRepair(mark) && mark != trailMark {
		return
	}

	for op := range ops.All() {
		if op.Object == 0 && op.Code == commit.OpClear {
			h.commitMarks[n] = mark
		}
		if op.Object >= 0 {
			return
		}
	}
}
