package crdt

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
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
func (s *changeset) has(n int) bool     { return sortedHas(s.commits, n) }
func (s *changeset) isMigration() bool  { return strings.HasPrefix(s.mark, migrationMark) }
func (s *changeset) isConversion() bool { return s.mark == migrationMark }

// An effect is a changeset's change of one object.
type effect struct {
	path     []name
	cleared  bool
	made     bool
	set      bool
	value    string // the last that it has set
	added    amount
	counted  bool     // it has added to a counter, if only 0
	inserted []string // the data of each insertion
}

// adds reports whether the effect gives a counter, text or list its content, which may be empty.
func (e effect) adds() bool { return e.counted || e.made || len(e.inserted) > 0 }

func (e effect) text() string { return strings.Join(e.inserted, "") }

// pathKey identifies an object.
func pathKey(path []name) string {
	var key []byte
	for _, n := range path {
		key = append(append(key, n.key...), 0xff, byte(n.kind)) // keys are UTF-8
	}
	return string(key)
}

// beside returns the path of another kind under the same key.
func beside(path []name, kind commit.Kind) []name {
	last := len(path) - 1
	return append(slices.Clone(path[:last]), name{path[last].key, kind})
}

// on returns the effect on an object, which is zero if there is none.
func (s *changeset) on(path []name) effect {
	if e := s.byPath[pathKey(path)]; e != nil {
		return *e
	}
	return effect{}
}

// replacesRegister reports whether the changeset has cleared the register whose value the object at a path takes over.
func (s *changeset) replacesRegister(path []name) bool {
	if above := len(path) - 2; above >= 0 {
		if key, isRecord := strings.CutPrefix(path[above].key, docitem.StartPrefix); isRecord {
			path = append(slices.Clone(path[:above]), name{key: key})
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
func (all changesets) load(f *rollback, n int) {
	h, mark := f.doc.history, f.markOf(n)
	_, ops, err := f.from.commit(h.ids[n])
	if err != nil {
		f.fail(err)
		return
	}
	s := all.byCommit[h.graph.Parents(nil, n)[0]]
	if s == nil || s.mark != mark || !continues(ops, h.ids[s.last()]) {
		s = &changeset{mark: mark, void: h.isVoid(h.graph.Heads(), n), byPath: make(map[string]*effect)}
	}
	s.commits = append(s.commits, n)
	all.byCommit[n] = s
	for op := range ops.All() {
		if op.Object < 0 {
			continue
		}
		path := namesOf(ops.Objects, op.Object)
		key := pathKey(path)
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
		e.set, e.value = true, string(op.Data)
	case commit.OpAdd:
		e.counted = true
		e.added.add(op.Delta)
	case commit.OpInsert:
		e.inserted = append(e.inserted, string(op.Data))
	}
}

// changing returns the wanted ones among the changesets that have changed an object.
func (all changesets) changing(path []name, wanted func(*changeset) bool) (list []*changeset) {
	for _, s := range all.byPath[pathKey(path)] {
		if wanted(s) {
			list = append(list, s)
		}
	}
	return list
}

// removes reports whether a wanted changeset has cleared an object, or a map above it.
func (all changesets) removes(path []name, wanted func(*changeset) bool) bool {
	for ; len(path) > 0; path = path[:len(path)-1] {
		if len(all.changing(path, func(s *changeset) bool { return s.on(path).cleared && wanted(s) })) > 0 {
			return true
		}
	}
	return false
}
