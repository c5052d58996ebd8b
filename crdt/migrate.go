package crdt

import (
	"cmp"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// A migration is edits that several members may make concurrently, and that must count once. It has commits of its own,
// which begin by clearing a register in the root that never has a value. Releases that do not know this mark merge them
// as ordinary edits.
const (
	migrationMark  = "$migration:" // and the name
	correctionMark = "$correction" // of the edits that CorrectUndos makes for a migration
)

// Migrate makes the edits of f a migration, in a Tx of [Doc.Transact]. No undo reverts it. Its author corrects it when
// concurrent commits arrive ([Doc.CorrectUndos]):
//
//   - Its registers yield to concurrent edits.
//   - Of concurrent migrations with one name, only one adds to a counter, and equal insertions stay once.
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

// markOf returns the mark of a migration, a correction or a trail, or "" for any other commit.
func (f *rollback) markOf(n int) string {
	h := f.doc.history
	if n == 0 || (n < len(h.unmarked) && h.unmarked[n]) {
		return ""
	}
	_, ops, err := f.from.commit(h.ids[n])
	if err != nil || len(ops.Objects) == 0 { // it may be locked
		f.fail(err)
		return ""
	}
	first := ops.Objects[0]
	isMark := strings.HasPrefix(first.Key, migrationMark) || first.Key == correctionMark || first.Key == trailMark
	for op := range ops.All() {
		if isMark && first.Kind == commit.Register && op.Object == 0 && op.Code == commit.OpClear {
			return first.Key
		}
		if op.Object >= 0 {
			break
		}
	}
	h.unmarked = append(h.unmarked, make([]bool, max(0, n+1-len(h.unmarked)))...)
	h.unmarked[n] = true
	return ""
}

// withoutMigrations removes the commits that no undo reverts. Those that cannot be read stay, and fail the undo.
func (d *Doc) withoutMigrations(commits []int) []int {
	f := &rollback{doc: d, from: d.source(nil)}
	return slices.DeleteFunc(slices.Clone(commits), func(n int) bool { return f.markOf(n) != "" })
}

// A migration is the consecutive commits of one author that have one mark.
type migration struct {
	mark    string
	commits []int
	effects []*effect
	byPath  map[string]*effect
}

func (m *migration) last() int { return m.commits[len(m.commits)-1] }

// An effect is a migration's change of one object.
type effect struct {
	path     []name
	cleared  bool
	set      bool
	added    amount
	inserted []string // the data of each insertion
}

// pathKey identifies an object.
func pathKey(path []name) string {
	var key []byte
	for _, n := range path {
		key = append(append(key, n.key...), 0xff, byte(n.kind)) // keys are UTF-8
	}
	return string(key)
}

// on returns the effect on an object, which is zero if there is none.
func (m *migration) on(path []name) effect {
	if e := m.byPath[pathKey(path)]; e != nil {
		return *e
	}
	return effect{}
}

// migrations returns the migrations among some commits, without void ones.
func (f *rollback) migrations(commits []int) (list []*migration) {
	h := f.doc.history
	slices.Sort(commits)
	byLast := make(map[int]*migration)
	for _, n := range commits {
		mark := f.markOf(n)
		if mark == "" || mark == trailMark || h.isVoid(h.graph.Heads(), n) {
			continue
		}
		parents := h.graph.Parents(nil, n)
		m := byLast[parents[0]]
		if m == nil || len(parents) > 1 || m.mark != mark || h.author[m.last()] != h.author[n] {
			m = &migration{mark: mark, byPath: make(map[string]*effect)}
			list = append(list, m)
		}
		m.commits, byLast[n] = append(m.commits, n), m
		for path, op := range f.edits(n) {
			m.add(path, op)
		}
	}
	return list
}

func (m *migration) add(path []name, op commit.Op) {
	e := m.byPath[pathKey(path)]
	if e == nil {
		e = &effect{path: path}
		m.effects, m.byPath[pathKey(path)] = append(m.effects, e), e
	}
	switch op.Code {
	case commit.OpClear:
		e.cleared = true
	case commit.OpSet:
		e.set = true
	case commit.OpAdd:
		e.added.add(op.Delta)
	case commit.OpInsert:
		e.inserted = append(e.inserted, string(op.Data))
	}
}

// crossedMigrations returns the author's migrations that any of the late commits had not seen.
func (f *rollback) crossedMigrations(late []int) []*migration {
	d := f.doc
	return f.migrations(d.history.missedBy(late, func(n int) bool { return d.history.authorOf(n) == d.author }))
}
