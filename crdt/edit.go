package crdt

import (
	"fmt"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Tx is a transaction on the document's root map. Positions in texts and lists reflect all
// earlier edits, including its own. Reads of the Doc do not change until the Tx ends. The first
// invalid edit fails the Tx.
//
// A Tx copies the values passed to it. Edits have no effect on the zero Tx, or after its Update
// has returned.
type Tx struct {
	Keys
	doc      *Doc
	children map[name]*path // of the document
	edits    []edit
	objects  int    // an upper bound of the objects that the edits touch
	size     int    // an upper bound of their size in bytes
	room     int    // bytes by which size may exceed opsMax
	err      error  // the first
	mark     string // of the next edits: see Migrate
	editor   string // see SetEditor

	grants map[commit.Author]commit.Role // the last role that it gives to each author
}

// path locates an object within a Tx; nil stands for the document.
type path struct {
	parent   *path
	name     name
	children map[name]*path // those that the Tx knows
	depth    int
	index    int   // in the open commit, or -1
	length   int   // of a text or list, after the edits so far
	edits    []int // indexes in Tx.edits of its edits since the Tx last cleared it
	edited   bool  // an edit touches it or a descendant
	cleared  bool  // the Tx has removed its earlier content
}

// edit is an operation and its target.
type edit struct {
	target *path
	op     commit.Op
	mark   string // of its migration, or ""
}

func (e edit) isMarked() bool { return e.mark != "" }

// known returns a copy of the path, or the zero path for the nil one of a zero handle.
func (p *path) known() path {
	if p == nil {
		return path{}
	}
	return *p
}

func newTx(d *Doc) *Tx {
	tx := &Tx{doc: d}
	tx.Keys.tx = tx
	return tx
}

const (
	// editSize is an upper bound of an edit's encoded size without its value, in bytes.
	editSize = 32
	// objectSize is the approximate encoded size of an object without its key.
	objectSize = 8
	// valueSize is the encoding overhead of a long value.
	valueSize = 4
)

// ValueSizeMax returns the size in bytes of the largest value that can be set or added at path.
// An Update must fit in one commit, so the limit is the same for all documents.
func ValueSizeMax(path ...string) int {
	size := opsMax - editSize - valueSize
	for _, key := range path {
		size -= len(key) + objectSize
	}
	return max(size, 0)
}

// Full reports whether the edits exceed one commit, so that the Tx will fail.
func (tx *Tx) Full() bool { return tx.size > opsMax || tx.objects > commit.ObjectsMax }

// detached reports whether the Tx reaches no document. tx may be nil.
func (tx *Tx) detached() bool { return tx == nil || tx.doc == nil }

func (tx *Tx) fail(format string, args ...any) {
	if !tx.detached() && tx.err == nil {
		tx.err = fmt.Errorf(format, args...)
	}
}

// path finds the path of a child.
func (tx *Tx) path(parent *path, n name) *path {
	if tx.detached() {
		return nil
	}
	siblings := tx.below(parent)
	if p, ok := (*siblings)[n]; ok {
		return p
	}
	p := &path{parent: parent, name: n, depth: 1, index: -1}
	if parent != nil {
		p.depth += parent.depth
		p.cleared = parent.cleared
	}
	if len(n.key) > commit.KeyMax || !utf8.ValidString(n.key) || p.depth > commit.DepthMax {
		tx.fail("key of %d bytes at depth %d is too long, too deep or not UTF-8: %w", len(n.key), p.depth, commit.ErrLimit)
	}
	if c, ok := tx.have(p).(sequenceContent); ok {
		p.length = c.order().seq.Len()
	}
	if *siblings == nil {
		*siblings = make(map[name]*path)
	}
	(*siblings)[n] = p
	return p
}

// below returns the paths that the Tx knows of an object's children.
func (tx *Tx) below(p *path) *map[name]*path {
	if p == nil {
		return &tx.children
	}
	return &p.children
}

// find returns the object as it was before the Tx, or nil.
func (tx *Tx) find(p *path) *object {
	if tx.detached() {
		return nil
	}
	if p == nil {
		return tx.doc.root
	}
	return tx.find(p.parent).child(p.name)
}

// have returns the object's content from before the Tx, or nil if there is none or the Tx has cleared it.
func (tx *Tx) have(p *path) content {
	if p == nil || !p.cleared {
		if o := tx.find(p); o != nil {
			return o.content
		}
	}
	return nil
}

func (tx *Tx) add(target *path, op commit.Op) {
	if tx.detached() {
		return
	}
	if !tx.doc.Private() && countBlobs(target, op) > 0 {
		tx.fail("attachment at %q: %w: only private documents hold attachments", target.name.key, ErrVersion)
	}
	size, objects := tx.cost(target, op)
	tx.size += size
	tx.objects += objects
	for p := target; p != nil && !p.edited; p = p.parent {
		p.edited = true
	}
	if target != nil {
		target.edits = append(target.edits, len(tx.edits))
	}
	tx.edits = append(tx.edits, edit{target, op, tx.mark})
}

// cost returns the bytes and objects that an operation would add to the Tx.
func (tx *Tx) cost(target *path, op commit.Op) (size, objects int) {
	size = editSize + len(op.Data) + listedSize*countBlobs(target, op)
	for p := target; p != nil && !p.edited; p = p.parent {
		objects++
		size += objectSize + len(p.name.key)
	}
	return size, objects
}

// insert adds an insertion of n elements.
func (tx *Tx) insert(p *path, pos, n int, data []byte) {
	if tx.detached() {
		return
	}
	if pos < 0 || pos > p.length {
		tx.fail("insert at %d (length %d) in %q: %w", pos, p.length, p.name.key, ErrPosition)
		return
	}
	if n > 0 {
		tx.add(p, commit.Op{Code: commit.OpInsert, Pos: pos, Count: n, Data: data})
		p.length += n
	}
}

// delete adds a deletion of n elements.
func (tx *Tx) delete(p *path, pos, n int) {
	if tx.detached() {
		return
	}
	if pos < 0 || n < 0 || n > p.length-pos {
		tx.fail("delete %d at %d (length %d) in %q: %w", n, pos, p.length, p.name.key, ErrPosition)
		return
	}
	if n > 0 {
		tx.add(p, commit.Op{Code: commit.OpDelete, Pos: pos, Count: n})
		p.length -= n
	}
}

// put adds an operation with a value.
func (tx *Tx) put(p *path, code commit.Code, v any) {
	data, err := commit.AppendValue(nil, v)
	if err != nil {
		tx.fail("%w", err)
		return
	}
	tx.add(p, commit.Op{Code: code, Data: data})
}

// clear adds an operation that clears an object and its descendants.
func (tx *Tx) clear(p *path) {
	if tx.detached() {
		return
	}
	tx.add(p, commit.Op{Code: commit.OpClear})
	p.clear()
}

// clear marks the path and its descendants as cleared.
func (p *path) clear() {
	p.length, p.edits, p.cleared = 0, nil, true
	for _, below := range p.children {
		below.clear()
	}
}

// ops returns the Tx's operations on an object since the Tx last cleared it. Reads within a Tx include
// them, and add nothing to the commit.
func (tx *Tx) ops(p *path) []commit.Op {
	if tx.detached() {
		return nil
	}
	ops := make([]commit.Op, len(p.edits))
	for i, e := range p.edits {
		ops[i] = tx.edits[e].op
	}
	return ops
}

// pathOf returns the Tx's path of an object.
func (tx *Tx) pathOf(names []name) (p *path) {
	for _, n := range names {
		p = tx.path(p, n)
	}
	return p
}
