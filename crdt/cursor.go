package crdt

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Cursor is a position in a text or list that is stable under concurrent edits. It is valid on
// every replica that has its heads, or has compacted them: see [Doc.LeaveTrail].
type Cursor struct {
	Heads []commit.ID // the version it was made at
	Kind  commit.Kind // Text or List
	Path  []string
	Pos   int
	Left  bool // sticks to the preceding element instead of the next
}

// Cursor returns a cursor at pos. Edits must be sealed.
func (d *Doc) Cursor(kind commit.Kind, pos int, left bool, path ...string) (Cursor, error) {
	heads, err := d.Heads()
	if err != nil {
		return Cursor{}, err
	}
	c := Cursor{Kind: kind, Path: slices.Clone(path), Pos: pos, Left: left}
	for _, h := range heads {
		c.Heads = append(c.Heads, h.ID)
	}
	return c, nil
}

// Find returns a cursor's current position, or 0 if its text or list is gone. It fails if the
// cursor's heads are missing.
func (d *Doc) Find(c Cursor) (pos int, err error) {
	renewed, err := d.Renew([]Cursor{c})
	if err != nil {
		return 0, err
	}
	c = renewed[0]
	version, err := d.version(c.Heads)
	if err != nil {
		return 0, fmt.Errorf("find cursor in %s: %w", d.id, err)
	}
	o := d.object(c.Kind, c.Path)
	if o == nil || !o.name.ordered() {
		return 0, nil
	}
	if pos, ok := d.findCopy(o, version, c); ok {
		return pos, nil
	}
	return o.order().seq.Shift(&d.history.graph, d.history, version, c.Pos, c.Left), nil
}

// Renew returns the cursors, with each one of a compacted version replaced by an equivalent at the horizon. The others
// stay as they are, also if their version is unknown. One call for many cursors costs about as much as a call for one.
func (d *Doc) Renew(cursors []Cursor) ([]Cursor, error) {
	type compacted struct {
		*Cursor
		version []int // in the trail
	}
	cursors = slices.Clone(cursors)
	if !slices.ContainsFunc(cursors, d.lacksVersion) {
		return cursors, nil
	}
	t, err := d.baseTrail()
	if err != nil {
		return nil, fmt.Errorf("find cursor in %s: %w", d.id, err)
	}
	byPath := make(map[string][]compacted)
	for i, c := range cursors {
		if version, ok := t.Version(c.Heads); ok && d.lacksVersion(c) {
			path := pathKey(c.names())
			byPath[path] = append(byPath[path], compacted{&cursors[i], version})
		}
	}
	for path, list := range byPath {
		slices.SortFunc(list, func(a, b compacted) int { return slices.Max(a.version) - slices.Max(b.version) })
		locator := t.Locator(path)
		for _, c := range list {
			c.Heads = []commit.ID{d.history.ids[0]}
			c.Pos, c.Left = locator.Locate(c.version, c.Pos, c.Left)
		}
	}
	return cursors, nil
}

func (d *Doc) lacksVersion(c Cursor) bool {
	return slices.ContainsFunc(c.Heads, func(id commit.ID) bool { return !d.Has(id) })
}

// names returns the names that lead to the cursor's text or list.
func (c Cursor) names() []name {
	names := make([]name, len(c.Path))
	for i, key := range c.Path {
		names[i] = name{key, commit.Map}
	}
	if len(names) > 0 {
		names[len(names)-1].kind = c.Kind
	}
	return names
}

// Dropped reports whether the trail of a compacted history lists all these commits: see [Doc.LeaveTrail].
func (d *Doc) Dropped(ids ...commit.ID) (bool, error) {
	t, err := d.baseTrail()
	_, listed := t.Version(ids)
	return listed, err
}
