// Package cursor finds the present place of a position in an earlier version of a text or list.
//
// A cursor is only a version and a position, so it costs the document nothing. The log of the text leads from there to
// the present. Two cases need more: an undo across a horizon restores copies (copy.go), and compaction drops the log,
// whose outline then travels in commits of its own (trail.go, leave.go, and package trail).
//
// Read cursor.go first.
//
// Invariant: replicas with the same commits find a cursor at the same place.
package cursor

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Cursor is a position in a version. Package crdt documents the fields.
type Cursor struct {
	Heads []commit.ID
	Kind  commit.Kind
	Path  []string
	Pos   int
	Left  bool
}

// Finder finds the cursors of one document.
type Finder struct {
	doc    *core.Doc
	search trailSearch // for the trail of the compacted history
}

// NewFinder returns a Finder. Call Reset after each replay of the document.
func NewFinder(d *core.Doc) *Finder { return &Finder{doc: d} }

// Reset drops the trail, which is then read again.
func (f *Finder) Reset() { f.search = trailSearch{} }

// Find returns a cursor's current position, or 0 if its text or list is gone. It fails if the
// cursor's heads are missing.
func (f *Finder) Find(c Cursor) (pos int, err error) {
	renewed, err := f.Renew([]Cursor{c})
	if err != nil {
		return 0, err
	}
	c = renewed[0]
	version, err := f.doc.History.Version(c.Heads)
	if err != nil {
		return 0, fmt.Errorf("find cursor in %s: %w", f.doc.ID, err)
	}
	o := f.doc.State.Object(c.Kind, c.Path)
	if o == nil || !o.Name.Ordered() {
		return 0, nil
	}
	if pos, ok := f.findCopy(o, version, c); ok {
		return pos, nil
	}
	return o.Sequence().Shift(&f.doc.History.Graph, f.doc.Rules, version, c.Pos, c.Left), nil
}

// FindAt is like Find for the position in another version.
func (f *Finder) FindAt(c Cursor, version ...commit.ID) (pos int, err error) {
	now, err := f.Find(c)
	if err != nil {
		return 0, err
	}
	runs, err := f.doc.Runs(f.doc.State.Object(c.Kind, c.Path), version)
	if err != nil {
		return 0, fmt.Errorf("find cursor in %s: %w", f.doc.ID, err)
	}
	for _, r := range runs {
		n := r.N
		if r.Is {
			n = min(n, now)
		}
		if now == 0 && (r.Is || c.Left) {
			break
		}
		if r.Is {
			now -= n
		}
		if r.Was {
			pos += n
		}
		if n < r.N {
			break
		}
	}
	return pos, nil
}

// Renew returns the cursors, with each one of a compacted version replaced by an equivalent at the horizon. The others
// stay as they are, also if their version is unknown. One call for many cursors costs about as much as a call for one.
func (f *Finder) Renew(cursors []Cursor) ([]Cursor, error) {
	type compacted struct {
		*Cursor
		version []int // in the trail
	}
	cursors = slices.Clone(cursors)
	if !slices.ContainsFunc(cursors, f.lacksVersion) {
		return cursors, nil
	}
	t, err := f.Trail()
	if err != nil {
		return nil, fmt.Errorf("find cursor in %s: %w", f.doc.ID, err)
	}
	byPath := make(map[string][]compacted)
	for i, c := range cursors {
		if version, ok := t.Version(c.Heads); ok && f.lacksVersion(c) {
			path := state.PathKey(c.names())
			byPath[path] = append(byPath[path], compacted{&cursors[i], version})
		}
	}
	for path, list := range byPath {
		slices.SortFunc(list, func(a, b compacted) int { return slices.Max(a.version) - slices.Max(b.version) })
		locator := t.Locator(path)
		for _, c := range list {
			c.Heads = []commit.ID{f.doc.History.IDs[0]}
			c.Pos, c.Left = locator.Locate(c.version, c.Pos, c.Left)
		}
	}
	return cursors, nil
}

func (f *Finder) lacksVersion(c Cursor) bool {
	return slices.ContainsFunc(c.Heads, func(id commit.ID) bool { return !f.doc.History.Has(id) })
}

// names returns the names that lead to the cursor's text or list.
func (c Cursor) names() []state.Name {
	names := make([]state.Name, len(c.Path))
	for i, key := range c.Path {
		names[i] = state.Name{Key: key, Kind: commit.Map}
	}
	if len(names) > 0 {
		names[len(names)-1].Kind = c.Kind
	}
	return names
}

// Dropped reports whether the trail of a compacted history lists all these commits.
func (f *Finder) Dropped(ids ...commit.ID) (bool, error) {
	t, err := f.Trail()
	_, listed := t.Version(ids)
	return listed, err
}
