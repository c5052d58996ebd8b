package crdt

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// opsMax limits a commit's operations in bytes. It leaves room for parents with signatures, and for refs.
const opsMax = commit.SizeMax - 16<<10

// opened is the open commit, which collects edits until Seal.
type opened struct {
	number  int
	parents []int
	writer  commit.Writer
	ops     int
	objects []*object   // by their index in writer
	others  []commit.Op // that have no object
	blobs   roots       // that the operations write
	step    step
}

// Update applies the edits of f atomically: if f or an edit fails, nothing changes. Seal turns
// them into a commit. f must not retain any part of the Tx.
func (d *Doc) Update(f func(*Tx) error) error {
	return d.update(f, func(tx *Tx) error {
		if slices.ContainsFunc(tx.edits, edit.isMarked) {
			return fmt.Errorf("edit %s: a migration needs commits of its own; use Transact: %w", d.id, ErrFull)
		}
		return d.take(tx)
	})
}

// update runs f, and passes its Tx to take if it is valid.
func (d *Doc) update(f, take func(*Tx) error) error {
	if f == nil {
		return fmt.Errorf("edit %s: the function is nil: %w", d.id, commit.ErrMalformed)
	}
	if err := d.writable(); err != nil {
		return err
	}
	if d.backlog != nil {
		return fmt.Errorf("edit %s: an undo or transaction needs more commits, seal them first: %w", d.id, ErrFull)
	}
	tx := newTx(d)
	defer func() { tx.doc = nil }() // a Tx that f has kept must not read the document without its lock
	if err := f(tx); err != nil {
		return err
	}
	if tx.requireManager(); tx.err != nil {
		return fmt.Errorf("edit %s: %w", d.id, tx.err)
	}
	return take(tx)
}

// writable returns the reason why the author cannot edit, or nil.
func (d *Doc) writable() error {
	if d.broken != nil {
		return d.broken
	}
	if d.Role(d.author) < commit.Write {
		return fmt.Errorf("edit %s: author %s lacks the write role: %w", d.id, d.author, ErrRole)
	}
	if n := len(d.history.tips()); n > commit.ParentsMax {
		return fmt.Errorf("edit %s: %d heads: %w", d.id, n, ErrHeads)
	}
	if d.Private() {
		if _, err := d.editEpoch(); err != nil {
			return fmt.Errorf("edit %s: %w", d.id, err)
		}
	}
	return nil
}

// take makes the operations of a Tx part of the open commit.
func (d *Doc) take(tx *Tx) error {
	if len(tx.edits) == 0 {
		return nil
	}

	// The size is checked first, so that a Tx that does not fit changes nothing.
	have, objects := 0, 0
	if d.open != nil {
		have, objects = d.open.writer.Size()+listedSize*len(d.open.blobs), len(d.open.objects)
	}
	if have+tx.size > opsMax+tx.room || objects+tx.objects > commit.ObjectsMax {
		return fmt.Errorf("edit %s: %d bytes added to %d, %d objects added to %d: %w", d.id, tx.size, have, tx.objects, objects, ErrFull)
	}

	if d.open == nil {
		d.begin(d.history.tips())
	}
	o := d.open
	for _, e := range tx.edits {
		e.op.Object = d.index(e.target)
		o.writer.Add(e.op)
		if e.op.Code != commit.OpRemove {
			o.blobs.add(valuesOf(e.target, e.op))
		}
		if e.op.Object < 0 {
			o.others = append(o.others, e.op)
		}

		// Each operation takes effect at once, before the commit is sealed.
		switch e.op.Code {
		default:
			d.do(&o.step, o.objects[e.op.Object], e.op)
		case commit.OpHorizon, commit.OpFrom: // for Seal and Undo
		case commit.OpUndo:
			d.history.undo(o.number, commit.ID(e.op.Data))
		case commit.OpRole:
			// It voids nothing: its author has seen all applied commits.
			d.history.grant(grant{commit: o.number, index: o.ops, author: commit.Author(e.op.Data), role: commit.Role(e.op.Count)})
		}
		o.ops++
	}

	d.merge()
	return nil
}

// begin opens a commit that follows some heads.
func (d *Doc) begin(heads []int) {
	h, parents := d.history, slices.Clone(heads)
	n := h.add(d.author, parents)
	d.open = &opened{number: n, parents: parents, step: step{history: h, commit: n}}
	if p := h.private; p != nil {
		p.setEpoch(n, p.chosen.epoch) // writable has chosen it
		p.place(n, parents, false)
	}
}

// header returns a commit by the author without its operations. envelope is nil in version 1.
func (d *Doc) header(parents []int, wall uint64, envelope *commit.Envelope) *commit.Commit {
	h := d.history
	c := &commit.Commit{Gen: uint64(h.gens[h.mainParent(parents)]) + 1, Wall: wall, Author: d.author, Refs: h.refs(parents), Envelope: envelope}
	c.Parents = make([]commit.Parent, len(parents))
	for i, n := range h.byID(parents) {
		c.Parents[i].ID = h.ids[n]
		o := d.originOf(n)
		if o.mustSign(c) || (o.maySign(c) && !h.opensWith(n, parents)) {
			c.Parents[i].Signature = o.signature
		}
	}
	return c
}

// encodeOpen returns the block of the open commit.
func (d *Doc) encodeOpen(wall uint64) (block.Block, error) {
	o := d.open
	if !d.Private() {
		c := d.header(o.parents, wall, nil)
		c.Ops = o.writer.Bytes()
		return c.Encode()
	}
	epoch := d.history.private.epochOf(o.number)
	control := commit.Control{Blobs: o.blobs.sorted()}
	c := d.header(o.parents, wall, &commit.Envelope{Control: control.Encode(), Epoch: epoch})
	d.keys.edits.Seal(d.keys.epochs[epoch], d.id, c, o.writer.Bytes())
	return c.Encode()
}

// index returns the index of an object in the open commit, and creates the object if necessary.
func (d *Doc) index(p *path) int {
	if p == nil {
		return -1
	}
	if p.index < 0 {
		o, parent, above := d.open, d.root, d.index(p.parent)
		if above >= 0 {
			parent = o.objects[above]
		}
		p.index = o.writer.Object(commit.Object{Parent: above, Kind: p.name.kind, Key: p.name.key})
		if p.index == len(o.objects) {
			o.objects = append(o.objects, parent.content.(*mapping).child(parent, p.name))
		}
	}
	return p.index
}

// Seal closes the open commit and returns it with its head, signed with the author's key. wall
// is the time to display, in Unix milliseconds. Without edits it returns the zero Block. After
// an Undo or Transact that spans several commits, it opens the next one.
func (d *Doc) Seal(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	o := d.open
	if o == nil {
		return block.Block{}, Head{}, nil
	}
	if err := d.checkKey(key); err != nil {
		return block.Block{}, Head{}, err
	}

	h := d.history
	b, err := d.encodeOpen(wall)
	if err != nil {
		return block.Block{}, Head{}, fmt.Errorf("seal commit of %s: %w", d.id, err)
	}

	// The history has had the commit since it was opened, but only now is its ID known.
	id, _ := commit.IDOf(b.Cid())
	h.name(o.number, id)
	h.trackHorizons(d.id, o.number, o.parents, h.role(d.author, o.parents), &commit.Ops{Document: o.others})
	// The commit may be the witness of a horizon.
	if _, err := d.enforceHorizons(d.source(nil)); err != nil {
		return block.Block{}, Head{}, fmt.Errorf("seal commit of %s: %w", d.id, err)
	}

	// A waiting commit may already name this block as a parent.
	for _, w := range d.waiting.arrived(id) {
		d.waiting.completed(w)
	}

	d.open = nil
	o.step.prune(o.objects)
	head := Head{id, commit.Sign(key, d.id, id)}
	d.signed[id] = head.Signature
	d.dropSignatures()

	if d.backlog != nil {
		d.broken = d.openBacklog(&id)
	}
	return b, head, nil
}

// checkKey refuses any key but the author's.
func (d *Doc) checkKey(key ed25519.PrivateKey) error {
	if len(key) != ed25519.PrivateKeySize || commit.AuthorOf(key) != d.author {
		return fmt.Errorf("seal commit of %s: the key does not belong to author %s: %w", d.id, d.author, ErrRole)
	}
	return nil
}

// Merge makes an empty commit that joins as many heads as possible, if there are more than
// [commit.ParentsMax]. Call it until it returns the zero Block. Edits must be sealed.
func (d *Doc) Merge(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	heads := d.history.tips()
	if len(heads) <= commit.ParentsMax {
		return block.Block{}, Head{}, nil
	}
	if d.Role(d.author) < commit.Write {
		return block.Block{}, Head{}, fmt.Errorf("merge heads of %s: author %s lacks the write role: %w", d.id, d.author, ErrRole)
	}
	return d.commitEmpty(heads[:commit.ParentsMax], key, wall)
}

// commitEmpty makes a commit without edits that follows some heads.
func (d *Doc) commitEmpty(heads []int, key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	if err := cmp.Or(d.broken, d.checkKey(key)); err != nil {
		return block.Block{}, Head{}, err
	}
	if d.Private() {
		b, head, _, err := d.emit(key, wall, heads, commit.Control{})
		return b, head, err
	}
	d.begin(heads)
	return d.Seal(key, wall)
}
