package doctree

import (
	"context"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Edit is one atomic edit.
type Edit struct {
	// Base is the version that the edit was made against. "" is the latest, and then no other edit comes between.
	Base string
	// Origin labels the edit's change.
	Origin string
	// Undoer, if not nil, records the edit.
	Undoer *Undoer
	// Migration, unless it is "", names the migration that the edit is: see [crdt.Tx.Migrate].
	Migration string
	// Formats declares the formats of the texts that are assigned as a whole.
	Formats marks.Formats
	// Func returns the edited copy of the root at Base. It runs with the document locked, and may run more than once.
	Func func(root *docvalue.Node) (*docvalue.Node, error)
}

// Edit makes an edit, and returns the first version that has it, once that is on disk. If nothing differs, it returns
// the latest version. After an error nothing has changed.
func (d *Doc) Edit(ctx context.Context, e Edit) (version string, err error) {
	base, err := d.At(ctx, e.Base)
	if err != nil {
		return "", err
	}

	var now State
	ids, err := d.doc.Transact(ctx, e.Origin, func(tx *crdt.Tx, pending []replica.Step) error {
		if err := d.Err(); err != nil {
			return err
		}

		// The Tx also sees the pending steps, which the states in memory do not show yet.
		now = d.latest()
		for _, step := range pending {
			now = now.after(step)
		}
		if e.Base == "" {
			base = now
		}

		draft, err := e.Func(base.Root)
		if err != nil {
			return err
		}

		if e.Undoer != nil {
			tx.SetEditor(e.Undoer.name)
		}
		return docvalue.Edit{
			Version:   base.heads,
			Base:      base.Root,
			Draft:     draft,
			Now:       now.Root,
			Undoable:  e.Undoer != nil,
			Migration: e.Migration,
			Formats:   e.Formats,
		}.Write(tx)
	})
	if err != nil {
		return "", explain(err)
	}

	if len(ids) == 0 {
		return d.latest().Version, nil
	}
	e.Undoer.record(ids)
	return d.versionOf(ids), nil
}

// versionOf returns the version after a transaction, whose last commit follows all readable ones.
func (d *Doc) versionOf(ids []commit.ID) string {
	last := ids[len(ids)-1]
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range slices.Backward(d.states) {
		if s.Local && len(s.heads) == 1 && s.heads[0] == last {
			return s.Version
		}
	}
	return format([]commit.ID{last}, 0)
}

// Cursor is a position in a text that is stable under edits. It is valid on every device that has its version.
type Cursor struct {
	Version string
	Path    []string
	Pos     int  // in code points
	Left    bool // it follows the preceding code point instead of the next
}

// Cursor returns a cursor at a position in a text of this state.
func (s State) Cursor(path []string, pos int, u docvalue.Unit) (Cursor, error) {
	text, _, err := s.text(path)
	if err != nil {
		return Cursor{}, err
	}
	at, err := text.Offset(pos, u)
	return Cursor{Version: s.Version, Path: path, Pos: at.Runes}, err
}

// text returns a text, or nil if its key has no value yet.
func (s State) text(path []string) (text *docvalue.Node, keys []string, err error) {
	text, keys = s.Root.Find(path...)
	if text.Type() == docvalue.Text {
		return text, keys, nil
	}
	if len(path) > 0 && text == nil {
		if parent, _ := s.Root.Find(path[:len(path)-1]...); parent.Type() == docvalue.Object {
			return nil, keys, nil
		}
	}
	return nil, nil, fmt.Errorf("text %s: %w", docvalue.Describe(path), docvalue.ErrNotFound)
}

// Locate returns a cursor's position in a version, or in the latest for "".
func (d *Doc) Locate(ctx context.Context, c Cursor, version string) (docvalue.Offset, error) {
	s, err := d.At(ctx, version)
	if err != nil {
		return docvalue.Offset{}, err
	}
	text, keys, err := s.text(c.Path)
	if err != nil {
		return docvalue.Offset{}, err
	}

	// A cursor from another version follows its character through the edits between the two.
	pos := c.Pos
	if c.Version != s.Version {
		heads, _, err := parse(c.Version)
		if err == nil {
			pos, err = d.doc.Find(ctx, crdt.Cursor{Heads: heads, Kind: commit.Text, Path: keys, Pos: c.Pos, Left: c.Left}, s.heads...)
		}
		if err != nil {
			return docvalue.Offset{}, explain(err)
		}
	}

	at, _ := text.Offset(pos, docvalue.Runes) // a peer's cursor may be out of range
	return at, nil
}
