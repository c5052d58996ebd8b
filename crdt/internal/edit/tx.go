// Package edit turns a replica's own edits into commits. It knows neither undo nor compaction: they are its callers.
//
// A [Tx] collects operations, and answers reads as if they were applied, without changing the document. An [Editor]
// then applies them all at once and adds them to the open commit, or queues them if they need several commits.
//
// Read tx.go first, and then editor.go. backlog.go splits long transactions, rebase.go translates positions from earlier
// versions, and control.go makes the commits that have no edit.
//
// Invariant: a Tx that fails changes nothing.
package edit

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// The errors of this layer, which package crdt documents.
var (
	ErrFull     = errors.New("commit is full")
	ErrHeads    = errors.New("too many heads")
	ErrPosition = errors.New("no such position")
)

// Tx is a list of edits that are not applied yet. Positions in texts and lists reflect its earlier edits. The first
// invalid edit fails it. A Tx that reaches no document, such as a nil or zero one, ignores edits.
type Tx struct {
	Edits  []Edit
	Err    error  // the first
	Marker string // of the next edits: see package marker
	Editor string // the source of the edits, for an author that has several

	doc      *core.Doc
	children map[state.Name]*Path          // of the document
	kinds    kindSet                       // of those children
	objects  int                           // an upper bound of the objects that the edits touch
	size     int                           // an upper bound of their size in bytes
	room     int                           // bytes by which size may exceed opsMax
	grants   map[commit.Author]commit.Role // the last role that it gives to each author
}

// NewTx returns a Tx on a document, whose edits the caller passes to an Editor in a Backlog.
func NewTx(d *core.Doc) *Tx { return &Tx{doc: d} }

// Doc returns the document, or nil if the Tx is detached.
func (tx *Tx) Doc() *core.Doc { return tx.doc }

// Edit is an operation and its target.
type Edit struct {
	Target *Path
	Op     commit.Op
	Marker string // of its migration, or ""
}

func (e Edit) isMarked() bool { return e.Marker != "" }

// Full reports whether the edits exceed one commit, so that the Tx will fail.
func (tx *Tx) Full() bool { return tx.size > opsMax || tx.objects > commit.ObjectsMax }

// Detached reports whether the Tx reaches no document. tx may be nil.
func (tx *Tx) Detached() bool { return tx == nil || tx.doc == nil }

// Fail keeps the first error.
func (tx *Tx) Fail(format string, args ...any) {
	if !tx.Detached() && tx.Err == nil {
		tx.Err = fmt.Errorf(format, args...)
	}
}

// Add adds an operation as it is. Do suits those that change a length or clear.
func (tx *Tx) Add(target *Path, op commit.Op) {
	if tx.Detached() {
		return
	}
	if countBlobs(target, op) > 0 && !tx.doc.Rules.HoldsAttachments() {
		tx.Fail("attachment at %q: %w: only private documents hold attachments", target.Name.Key, rules.ErrVersion)
	}
	size, objects := tx.cost(target, op)
	tx.size += size
	tx.objects += objects
	for p := target; p != nil && !p.edited; p = p.Parent {
		p.edited = true
	}
	if target != nil {
		target.edits = append(target.edits, len(tx.Edits))
	}
	tx.Edits = append(tx.Edits, Edit{target, op, tx.Marker})
}

// Do adds any operation on an object.
func (tx *Tx) Do(p *Path, op commit.Op) {
	switch op.Code {
	case commit.OpInsert:
		tx.Insert(p, op.Pos, op.Count, op.Data)
	case commit.OpDelete:
		tx.Delete(p, op.Pos, op.Count)
	case commit.OpClear:
		tx.Clear(p)
	default:
		tx.Add(p, op)
	}
}

// Insert adds an insertion of n elements.
func (tx *Tx) Insert(p *Path, pos, n int, data []byte) {
	if tx.Detached() {
		return
	}
	if pos < 0 || pos > p.Length {
		tx.Fail("insert at %d (length %d) in %q: %w", pos, p.Length, p.Name.Key, ErrPosition)
		return
	}
	if n > 0 {
		tx.Add(p, commit.Op{Code: commit.OpInsert, Pos: pos, Count: n, Data: data})
		p.Length += n
	}
}

// InsertText inserts s into a text, which then replaces the other kinds under its key.
func (tx *Tx) InsertText(p *Path, pos int, s string) {
	if !utf8.ValidString(s) {
		tx.Fail("insert in %q: the text is not valid UTF-8: %w", p.Known().Name.Key, commit.ErrMalformed)
		return
	}
	if s != "" {
		tx.Replace(p)
	}
	tx.Insert(p, pos, utf8.RuneCountInString(s), []byte(s))
}

// InsertPieces adds an insertion of any size.
func (tx *Tx) InsertPieces(c state.Sequence, p *Path, pos int, data []byte) {
	for piece, n := range c.Pieces(data) {
		tx.Insert(p, pos, n, piece)
		pos += n
	}
}

// Delete adds a deletion of n elements.
func (tx *Tx) Delete(p *Path, pos, n int) {
	if tx.Detached() {
		return
	}
	if pos < 0 || n < 0 || n > p.Length-pos {
		tx.Fail("delete %d at %d (length %d) in %q: %w", n, pos, p.Length, p.Name.Key, ErrPosition)
		return
	}
	if n > 0 {
		tx.Add(p, commit.Op{Code: commit.OpDelete, Pos: pos, Count: n})
		p.Length -= n
	}
}

// Put adds an operation with a value.
func (tx *Tx) Put(p *Path, code commit.Code, v any) {
	data, err := commit.AppendValue(nil, v)
	if err != nil {
		tx.Fail("%w", err)
		return
	}
	tx.Add(p, commit.Op{Code: code, Data: data})
}

// Clear adds an operation that clears an object and its descendants.
func (tx *Tx) Clear(p *Path) {
	if tx.Detached() {
		return
	}
	tx.Add(p, commit.Op{Code: commit.OpClear})
	p.clear()
}

// Ops returns the Tx's operations on an object since the Tx last cleared it. Reads within a Tx include
// them, and add nothing to the commit.
func (tx *Tx) Ops(p *Path) []commit.Op {
	if tx.Detached() {
		return nil
	}
	ops := make([]commit.Op, len(p.edits))
	for i, e := range p.edits {
		ops[i] = tx.Edits[e].Op
	}
	return ops
}

// Backward yields the operations of Ops, the latest first.
func (tx *Tx) Backward(p *Path) iter.Seq[commit.Op] {
	return func(yield func(commit.Op) bool) {
		for _, i := range slices.Backward(p.Known().edits) {
			if !yield(tx.Edits[i].Op) {
				return
			}
		}
	}
}
