package edit

import (
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Editor holds the edits of a document that are in no sealed commit yet.
type Editor struct {
	doc     *core.Doc
	open    *opened  // the commit that edits go into, or nil
	backlog *backlog // the edits that need more commits than the open one, or nil

	repeats []*commit.Control // that wait for Seal

	reserved []string // see Reserve
}

// NewEditor returns the one Editor of a document.
func NewEditor(d *core.Doc) *Editor { return &Editor{doc: d} }

// opened is the open commit, which collects edits until Seal.
type opened struct {
	number  int
	parents []int
	writer  commit.Writer
	ops     int
	objects []*state.Object // by their index in writer
	others  []commit.Op     // that have no object
	blobs   state.Roots     // that the operations write
	step    state.Step

	extended bool // an operation needs that format
	reverts  bool // it has the parent that OpRevert needs
}

// Update attaches tx, runs f, and adds the edits that f has made in tx to the open commit. If f or an edit fails, nothing
// changes.
func (e *Editor) Update(tx *Tx, f func() error) error {
	if err := e.run(tx, f); err != nil {
		return err
	}
	if slices.ContainsFunc(tx.Edits, Edit.isMarked) {
		return fmt.Errorf("edit %s: a migration needs commits of its own; use Transact: %w", e.doc.ID, ErrFull)
	}
	return e.take(tx)
}

// run runs f, and returns why the edits of tx cannot be taken, or nil.
func (e *Editor) run(tx *Tx, f func() error) error {
	if err := e.Writable(); err != nil {
		return err
	}
	if e.backlog != nil {
		return fmt.Errorf("edit %s: an undo or transaction needs more commits, seal them first: %w", e.doc.ID, ErrFull)
	}

	tx.doc = e.doc
	defer func() { tx.doc = nil }() // a Tx that f has kept must not read the document without its lock
	if err := f(); err != nil {
		return err
	}
	tx.requireManager()
	if tx.Err != nil {
		return fmt.Errorf("edit %s: %w", e.doc.ID, tx.Err)
	}
	return e.checkReserved(tx.Edits)
}

// Writable returns the reason why the author cannot edit, or nil.
func (e *Editor) Writable() error {
	d := e.doc
	if err := d.Broken(); err != nil {
		return err
	}
	if d.Rules.Role(d.Author) < commit.Write {
		return fmt.Errorf("edit %s: author %s lacks the write role: %w", d.ID, d.Author, rules.ErrRole)
	}
	if n := len(d.Rules.Tips()); n > commit.ParentsMax {
		return fmt.Errorf("edit %s: %d heads: %w", d.ID, n, ErrHeads)
	}
	if err := d.Rules.CheckEdit(); err != nil {
		return fmt.Errorf("edit %s: %w", d.ID, err)
	}
	return nil
}

// take makes the operations of a Tx part of the open commit.
func (e *Editor) take(tx *Tx) error {
	d := e.doc
	if len(tx.Edits) == 0 {
		return nil
	}

	// The size is checked first, so that a Tx that does not fit changes nothing.
	have, objects := 0, 0
	if e.open != nil {
		have = e.open.writer.Size() + listedSize*len(e.open.blobs)
		objects = len(e.open.objects)
	}
	if have+tx.size > opsMax+tx.room || objects+tx.objects > commit.ObjectsMax {
		return fmt.Errorf("edit %s: %d bytes added to %d, %d objects added to %d: %w", d.ID, tx.size, have, tx.objects, objects, ErrFull)
	}

	if e.open == nil {
		e.begin(d.Rules.Tips())
	}
	o := e.open
	for _, x := range tx.Edits {
		x.Op.Object = e.index(x.Target)
		o.writer.Add(x.Op)
		o.extended = o.extended || x.Op.Code.IsExtended()
		if x.Op.Code != commit.OpRemove {
			o.blobs.Add(valuesOf(x.Target, x.Op))
		}

		// Each operation takes effect at once, before the commit is sealed.
		if x.Op.Object >= 0 {
			d.State.Do(&o.step, o.objects[x.Op.Object], x.Op)
		} else {
			e.takeOther(x.Op)
		}
		o.ops++
	}

	if err := d.State.Merge(d); err != nil {
		return d.Break(err)
	}
	return nil
}

// takeOther takes an operation that has no object.
func (e *Editor) takeOther(op commit.Op) {
	o := e.open
	o.others = append(o.others, op)
	if op.Code == commit.OpUndo {
		e.doc.History.NoteUndo(o.number, commit.ID(op.Data))
	}
	e.doc.Rules.Take(o.number, o.ops, op)
}

// begin opens a commit that follows some heads.
func (e *Editor) begin(heads []int) {
	o := &opened{parents: slices.Clone(heads)}
	o.number, o.step = e.doc.Open(o.parents)
	e.open = o
}

// index returns the index of an object in the open commit, and creates the object if necessary.
func (e *Editor) index(p *Path) int {
	if p == nil {
		return -1
	}
	if p.index < 0 {
		o, parent, above := e.open, e.doc.State.Root, e.index(p.Parent)
		if above >= 0 {
			parent = o.objects[above]
		}
		p.index = o.writer.Object(commit.Object{Parent: above, Kind: p.Name.Kind, Key: p.Name.Key})
		if p.index == len(o.objects) {
			o.objects = append(o.objects, parent.Reach(p.Name))
		}
	}
	return p.index
}

// Seal closes the open commit, and opens the next one of a backlog. Without edits it returns the zero Block.
func (e *Editor) Seal(key ed25519.PrivateKey, wall uint64) (block.Block, history.Head, error) {
	o := e.open
	if o == nil {
		return e.sealRepeat(key, wall)
	}
	b, head, err := e.doc.Seal(key, wall, core.Unsealed{
		Number:   o.number,
		Parents:  o.parents,
		Ops:      o.writer.Bytes(),
		Document: o.others,
		Blobs:    o.blobs.Sorted(),
		Extended: o.extended,
		Reverts:  o.reverts,
	})
	if err != nil {
		return b, head, err
	}
	e.open = nil
	o.step.Prune(o.objects)

	// The sealed commit is valid even if the next one cannot be opened, so the next call reports that.
	if e.backlog != nil {
		previous := head.ID
		e.doc.Break(e.openBacklog(&previous))
	}
	return b, head, nil
}
