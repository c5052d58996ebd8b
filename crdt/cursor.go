package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/cursor"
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
func (d *Doc) Find(c Cursor) (pos int, err error) { return d.cursors.Find(cursor.Cursor(c)) }

// FindAt is like Find for the position in another version.
func (d *Doc) FindAt(c Cursor, version ...commit.ID) (pos int, err error) {
	return d.cursors.FindAt(cursor.Cursor(c), version...)
}

// Renew returns the cursors, with each one of a compacted version replaced by an equivalent at the horizon. The others
// stay as they are, also if their version is unknown. One call for many cursors costs about as much as a call for one.
func (d *Doc) Renew(cursors []Cursor) ([]Cursor, error) {
	renewed, err := d.cursors.Renew(convert(cursors, func(c Cursor) cursor.Cursor { return cursor.Cursor(c) }))
	return convert(renewed, func(c cursor.Cursor) Cursor { return Cursor(c) }), err
}

// Dropped reports whether the trail of a compacted history lists all these commits: see [Doc.LeaveTrail].
func (d *Doc) Dropped(ids ...commit.ID) (bool, error) { return d.cursors.Dropped(ids...) }

// NeedsTrail reports whether a horizon has history on this replica, and no member has called [Doc.LeaveTrail] for it.
func (d *Doc) NeedsTrail(horizon commit.ID) (bool, error) { return d.cursors.NeedsTrail(horizon) }

// LeaveTrail makes commits that keep cursors valid on every replica that drops the history before a horizon, or starts
// from its base. They cover the latest 32,768 commits up to the horizon, and all versions that are stored in the
// document: as the text of their IDs, or as the first 8 bytes or more. They hold no deleted content.
//
// Call it after Retire, and seal as for Undo. It replays the commits up to the horizon.
func (d *Doc) LeaveTrail(horizon commit.ID) error {
	return d.leaveTrail(horizon, cursor.TrailCommitsMax)
}

func (d *Doc) leaveTrail(horizon commit.ID, latest int) error {
	return d.Transact(func(tx *Tx) error { return d.cursors.LeaveTrail(&tx.edits, horizon, latest) })
}
