package repair

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/exact"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// A changeset is the commits of one transaction that have one mark. Ordinary edits have the mark "".
type changeset struct {
	mark    string
	commits []int
	void    bool
	effects []*effect
	byPath  map[string]*effect
}

func (s *changeset) first() int         { return s.commits[0] }
func (s *changeset) last() int          { return s.commits[len(s.commits)-1] }
func (s *changeset) has(n int) bool     { return slices.Contains(s.commits, n) }
func (s *changeset) isMigration() bool  { return strings.HasPrefix(s.mark, MigrationMark) }
func (s *changeset) isConversion() bool { return s.mark == MigrationMark }

// An effect is a changeset's change of one object.
type effect struct {
	path     []Name
	cleared  bool
	made     bool
	set      bool
	value    string // the last that it has set
	added    exact.Sum
	counted  bool     // it has added to a counter, if only 0
	inserted []string // the data of each insertion
}

// adds reports whether the effect gives a counter, text or list its content, which may be empty.
func (e effect) adds() bool { return e.counted || e.made || len(e.inserted) > 0 }

func (e effect) text() string { return strings.Join(e.inserted, "") }

// PathKey identifies an object.
func PathKey(path []Name) string {
	var key []byte
	for _, n := range path {
		key = append(append(key, n.Key...), 0xff, byte(n.Kind)) // keys are UTF-8
	}
	return string(key)
}

// beside returns the path of another kind under the same key.
func beside(path []Name, kind commit.Kind) []Name {
	last := len(path) - 1
	return append(slices.Clone(path[:last]), Name{path[last].Key, kind})
}

// on returns the effect on an object, which is zero if there is none.
func (s *changeset) on(path []Name) effect {
	if e := s.byPath[PathKey(path)]; e != nil {
		return *e
	}
	return effect{}
}

// replacesRegister reports whether the changeset has cleared the register whose value the object at a path takes over.
func (s *changeset) replacesRegister(path []Name) bool {
	if above := len(path) - 2; above >= 0 {
		if key, isRecord := strings.CutPrefix(path[above].Key, docitem.StartPrefix); isRecord {
			path = append(slices.Clone(path[:above]), Name{Key: key})
		}
	}
	return s.on(beside(path, commit.Register)).cleared
}

// changesets holds the changesets of a part of the history.
type changesets struct {
	byCommit map[int]*changeset
	byPath   map[string][]*changeset
}

// load adds a commit, after the earlier ones of its transaction. Of ordinary edits it keeps only removals, and the
// operations on objects that a loaded changeset has changed.
func (all changesets) load(d *Doc, n int) {
	mark := d.MarkOf(n)
	ops := d.Ops(n)
	s := all.byCommit[d.Graph.Parents(nil, n)[0]]
	if s == nil || s.mark != mark || !Continues(ops, d.IDs[s.last()]) {
		s = &changeset{mark: mark, void: d.IsVoid(d.Graph.Heads(), n), byPath: make(map[string]*effect)}
	}
	s.commits = append(s.commits, n)
	all.byCommit[n] = s
	for op := range ops.All() {
		if op.Object < 0 {
			continue
		}
		path := namesOf(ops.Objects, op.Object)
		key := PathKey(path)
		if mark == "" && op.Code != commit.OpClear && all.byPath[key] == nil {
			continue
		}
		if s.byPath[key] == nil {
			s.byPath[key] = &effect{path: path}
			s.effects = append(s.effects, s.byPath[key])
			all.byPath[key] = append(all.byPath[key], s)
		}
		s.byPath[key].add(op)
	}
}

func (e *effect) add(op commit.Op) {
	switch op.Code {
	case commit.OpClear:
		e.cleared = true
	case commit.OpMake:
		e.made = true
	case commit.OpSet:
		e.set = true
		e.value = string(op.Data)
	case commit.OpAdd:
		e.counted = true
		e.added.Add(op.Delta)
	case commit.OpInsert:
		e.inserted = append(e.inserted, string(op.Data))
	}
}

// changing returns the wanted ones among the changesets that have changed an object.
func (all changesets) changing(path []Name, wanted func(*changeset) bool) (list []*changeset) {
	for _, s := range all.byPath[PathKey(path)] {
		if wanted(s) {
			list = append(list, s)
		}
	}
	return list
}

// removes reports whether a wanted changeset has cleared an object, or a map above it.
func (all changesets) removes(path []Name, wanted func(*changeset) bool) bool {
	for ; len(path) > 0; path = path[:len(path)-1] {
		if len(all.changing(path, func(s *changeset) bool { return s.on(path).cleared && wanted(s) })) > 0 {
			return true
		}
	}
	return false
}

// changesetsAround loads all commits between the critical ones around each marked commit, and all later marked ones.
func (d *Doc) changesetsAround(marked []int) changesets {
	all := changesets{make(map[int]*changeset), make(map[string][]*changeset)}
	oldest, _ := d.Graph.Base(marked[0])
	for n := oldest + 1; n < d.Graph.Len(); n++ {
		if mark := d.MarkOf(n); strings.HasPrefix(mark, MigrationMark) || IsRepair(mark) {
			all.load(d, n)
		}
	}
	next := 1
	for _, n := range marked {
		before, after := d.Graph.Base(n)
		for next = max(next, before+1); next < after; next++ {
			if d.MarkOf(next) == "" {
				all.load(d, next)
			}
		}
	}
	return all
}

// Continues reports whether a commit belongs to the transaction of the previous one.
func Continues(ops *commit.Ops, previous commit.ID) bool {
	return slices.ContainsFunc(ops.Document, func(op commit.Op) bool { return op.Code == commit.OpFrom && commit.ID(op.Data) == previous })
}

// namesOf returns the names that lead to an object of a commit.
func namesOf(objects []commit.Object, i int) []Name {
	if i < 0 {
		return nil
	}
	return append(namesOf(objects, objects[i].Parent), Name{objects[i].Key, objects[i].Kind})
}
