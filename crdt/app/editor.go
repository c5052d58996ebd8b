package app

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// EditorOptions configure an [Editor]. The zero value works.
type EditorOptions struct {
	// Origin labels the editor's changes, so that it can tell them from all others.
	Origin string
	// Pause is the time without edits that ends a group, which Undo reverts as a whole. Default: 500 ms. If it is
	// negative, each edit is a group.
	Pause time.Duration
}

// Editor is one source of edits, such as a window or a text field, with its own undo history. The history holds the
// latest 1,000 groups, in memory. It is safe for concurrent use.
type Editor[T any] struct {
	doc    *Doc[T]
	origin string
	undoer *doctree.Undoer
}

// Editor returns a new editor with an empty history.
func (d *Doc[T]) Editor(o EditorOptions) *Editor[T] {
	return &Editor[T]{d, o.Origin, d.trees.NewUndoer(o.Origin, cmp.Or(o.Pause, doctree.UndoPause))}
}

// Edit is [Doc.Edit], with the editor's origin and history.
func (e *Editor[T]) Edit(ctx context.Context, base Version, f func(*T) error) (Version, error) {
	return e.doc.edit(ctx, doctree.Edit{Base: string(base), Origin: e.origin, Undoer: e.undoer}, f)
}

// Update is Edit for the latest version.
func (e *Editor[T]) Update(ctx context.Context, f func(*T) error) (Version, error) {
	return e.Edit(ctx, "", f)
}

// Undo reverts the editor's latest group of edits. Those of other editors and members stay, but an item whose insertion
// is undone disappears with their edits of it. Redo brings back both.
func (e *Editor[T]) Undo(ctx context.Context) (Version, error) {
	v, err := e.undoer.Undo(ctx)
	return Version(v), err
}

// Redo reverts the latest Undo, unless the editor has made an edit since.
func (e *Editor[T]) Redo(ctx context.Context) (Version, error) {
	v, err := e.undoer.Redo(ctx)
	return Version(v), err
}

// Select records the user's selection, as any number of cursors. Call it before each edit, Undo and Redo.
func (e *Editor[T]) Select(cursors ...Cursor) {
	var list []doctree.Cursor
	for _, c := range cursors {
		list = append(list, c.stored())
	}
	e.undoer.Select(list)
}

// Selection returns the cursors of the latest Select. Undo replaces them by those from before the group that it reverts,
// and Redo by those from before that Undo.
func (e *Editor[T]) Selection() (cursors []Cursor) {
	for _, c := range e.undoer.Selection() {
		cursors = append(cursors, cursorOf(c))
	}
	return cursors
}

// EndGroup makes the next edit start a new group, however soon it comes.
func (e *Editor[T]) EndGroup() { e.undoer.EndGroup() }

// History returns the numbers of groups that can be undone and redone.
func (e *Editor[T]) History() (undo, redo int) { return e.undoer.Len() }

// Cursor is a position in a text that keeps its place under edits. It is valid on every device that has its version,
// so it can be stored, or be part of a presence. A cursor that is stored in its document outlives every compaction.
// Any other stays valid until compactions have dropped 32,768 later commits.
type Cursor struct {
	Version Version  `json:"version"`
	Path    []string `json:"path"`
	Pos     int      `json:"pos"` // in code points
	// Left makes the cursor follow the preceding character. By default it follows the next, so text that is inserted at
	// the cursor pushes it on.
	Left bool `json:"left,omitempty"`
}

func cursorOf(c doctree.Cursor) Cursor {
	return Cursor{Version: Version(c.Version), Path: c.Path, Pos: c.Pos, Left: c.Left}
}

func (c Cursor) stored() doctree.Cursor {
	return doctree.Cursor{Version: string(c.Version), Path: c.Path, Pos: c.Pos, Left: c.Left}
}

// Cursor returns a cursor at a position of a text in a version. The path holds the keys and item IDs that lead to the
// text.
func (d *Doc[T]) Cursor(ctx context.Context, v Version, u Unit, pos int, path ...string) (Cursor, error) {
	s, err := d.trees.At(ctx, string(v))
	var c doctree.Cursor
	if err == nil {
		c, err = s.Cursor(d.codec.storedPath(s.Root, path), pos, docvalue.Unit(u))
	}
	if err != nil {
		return Cursor{}, fmt.Errorf("make cursor: %w", err)
	}
	return cursorOf(c), nil
}

// Locate returns a cursor's position in a version. The error is [ErrVersion] until the cursor's own version has
// arrived, and [ErrNotFound] if its text is gone.
func (d *Doc[T]) Locate(ctx context.Context, c Cursor, v Version) (Offset, error) {
	at, err := d.trees.Locate(ctx, c.stored(), string(v))
	if err != nil {
		return Offset{}, fmt.Errorf("locate cursor: %w", err)
	}
	return Offset(at), nil
}
