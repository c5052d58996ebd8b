package repair

import (
	"maps"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// A changeset is the commits of one transaction that have one marker. Ordinary edits have the marker "".
type changeset struct {
	marker  string
	commits []int
	void    bool
	// isRanked means that it is a run of a named migration, and that its author's release writes updates.
	isRanked bool
	effects  []*effect
	byPath   map[string]*effect
}

func (s *changeset) first() int         { return s.commits[0] }
func (s *changeset) last() int          { return s.commits[len(s.commits)-1] }
func (s *changeset) has(n int) bool     { return slices.Contains(s.commits, n) }
func (s *changeset) isMigration() bool  { return strings.HasPrefix(s.marker, marker.Migration) }
func (s *changeset) isConversion() bool { return s.marker == marker.Migration }
func (s *changeset) endsLine() bool     { return s.marker == marker.LineEnd }

// removes reports whether the changeset has cleared an object, or a map above it.
func (s *changeset) removes(path []Name) bool {
	for ; len(path) > 0; path = path[:len(path)-1] {
		if s.on(path).cleared {
			return true
		}
	}
	return false
}

// An effect is a changeset's change of one object.
type effect struct {
	path     []Name
	cleared  bool
	made     bool
	set      bool
	value    string // the last that it has set
	added    state.Sum
	counted  bool     // it has added to a counter, if only 0
	inserted []string // the data of each insertion
	deleted  bool     // elements
}

// adds reports whether the effect gives a counter, text or list its content, which may be empty.
func (e effect) adds() bool { return e.counted || e.made || len(e.inserted) > 0 }

// changes reports whether the effect does more than keep an empty object.
func (e effect) changes() bool {
	return e.cleared || e.set || e.deleted || len(e.inserted) > 0 || e.added != state.Sum{}
}

func (e effect) text() string { return strings.Join(e.inserted, "") }

// on returns the effect on an object, which is zero if there is none.
func (s *changeset) on(path []Name) effect {
	if e := s.byPath[state.PathKey(path)]; e != nil {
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
	runs     map[string][]*changeset // of named migrations, by their marker
}

// list returns the changesets in the order of their commits.
func (all changesets) list() []*changeset {
	var list []*changeset
	for _, n := range slices.Sorted(maps.Keys(all.byCommit)) {
		if s := all.byCommit[n]; s.first() == n {
			list = append(list, s)
		}
	}
	return list
}

// runsBeside returns a run with the valid ones that are concurrent with it.
func (all changesets) runsBeside(d *Doc, run *changeset) []*changeset {
	return where(all.runs[run.marker], func(s *changeset) bool { return s == run || (!s.void && d.concurrent(s, run)) })
}

// writersOf returns the runs that count for an object. Inside an item that runs have created, only its makers count.
func (all changesets) writersOf(runs []*changeset, path []Name) []*changeset {
	for _, item := range itemsAbove(path) {
		live := liveKeyOf(item)
		makers := where(runs, func(s *changeset) bool { return s.on(live).set })
		wasThere := len(all.changing(live, func(s *changeset) bool { return isEdit(s) && s.on(live).set })) > 0
		if len(makers) > 0 && !wasThere {
			runs = makers
		}
	}
	return runs
}

// load adds a commit, after the earlier ones of its transaction. Of ordinary edits it keeps only removals, and the
// operations on objects and items that a loaded changeset has changed.
func (all changesets) load(d *Doc, n int) {
	m := d.MarkOf(n)
	ops := d.Ops(n)

	s := all.byCommit[d.Graph.Parents(nil, n)[0]]
	if s == nil || s.marker != m || !marker.Continues(ops, d.IDs[s.last()]) {
		s = &changeset{marker: m, void: d.IsVoid(d.Graph.Heads(), n), byPath: make(map[string]*effect)}
		if marker.IsNamed(m) {
			all.runs[m] = append(all.runs[m], s)
		}
	}
	s.commits = append(s.commits, n)
	all.byCommit[n] = s

	for op := range ops.All() {
		if op.Object < 0 {
			continue
		}
		path := state.NamesOf(ops.Objects, op.Object)
		key := state.PathKey(path)
		if len(path) == 1 && path[0].Key == marker.RankedKey {
			s.isRanked = true
		}
		if m == "" && op.Code != commit.OpClear && all.byPath[key] == nil && !all.concernsItem(path) {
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

// concernsItem reports whether an object is the place of an item, or lies in an item that a loaded changeset has made.
func (all changesets) concernsItem(path []Name) bool {
	isMade := func(item []Name) bool { return all.byPath[state.PathKey(liveKeyOf(item))] != nil }
	return len(all.runs) > 0 && (slices.Equal(path, placeOf(recordOf(path))) || slices.ContainsFunc(itemsAbove(path), isMade))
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
	case commit.OpDelete:
		e.deleted = true
	case commit.OpInsert:
		e.inserted = append(e.inserted, string(op.Data))
	case commit.OpReplace:
		e.deleted = true
		e.inserted = append(e.inserted, string(op.Data))
	}
}

// changing returns the wanted ones among the changesets that have changed an object.
func (all changesets) changing(path []Name, wanted func(*changeset) bool) (list []*changeset) {
	for _, s := range all.byPath[state.PathKey(path)] {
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
// After concurrent runs of a named migration it loads all later edits too, since those may keep an item from being hidden.
func (d *Doc) changesetsAround(marked []int) changesets {
	all := changesets{make(map[int]*changeset), make(map[string][]*changeset), make(map[string][]*changeset)}

	// The marked commits come first, because they decide which operations of the others are kept.
	oldest, _ := d.Graph.Base(marked[0])
	for n := oldest + 1; n < d.Graph.Len(); n++ {
		if m := d.MarkOf(n); strings.HasPrefix(m, marker.Migration) || marker.IsRepair(m) {
			all.load(d, n)
		}
	}

	// Then the ordinary edits. The ranges may overlap, so next only grows.
	next := 1
	for _, n := range marked {
		before, after := d.Graph.Base(n)
		if m := d.MarkOf(n); len(all.runs[m]) > 1 && m != marker.LineEnd {
			after = d.Graph.Len()
		}
		for next = max(next, before+1); next < after; next++ {
			if d.MarkOf(next) == "" {
				all.load(d, next)
			}
		}
	}
	return all
}
