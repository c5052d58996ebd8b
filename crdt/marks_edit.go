package crdt

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/repair"
)

// FormatAt is SpliceAt, and also writes the difference between two sets of marks of the version after the splices. It
// must be the text's last edit in a Tx of [Doc.Transact].
func (t Text) FormatAt(version []commit.ID, old, new Marks, splices ...Splice) {
	r := t.spliceAt(version, splices)
	if t.tx.detached() {
		return
	}
	h := t.tx.doc.history
	at := marksName(t.at.name.key)
	slices.Reverse(r.after)
	e := anchor.Edit{
		Old:    old,
		New:    new,
		Runs:   append(r.before, r.after...),
		Author: t.tx.doc.author,
		Heads:  h.named(h.tips()),
	}
	e.Exists = func(id string) bool { return t.tx.holds(t.tx.path(t.at.parent, at), name{id, commit.Register}) }
	t.tx.writeMarks(t.at.parent, at, e.Writes()...)
}

func (tx *Tx) writeMarks(parent *path, at name, writes ...anchor.Write) {
	for _, w := range writes {
		tx.add(tx.path(tx.path(parent, at), name{w.ID, commit.Register}), w.Op)
	}
}

func (n name) holdsMarks() bool {
	_, ok := n.markedText()
	return ok
}

// isDraft reports whether the edit writes a mark that has yet to get its version.
func (e edit) isDraft() bool {
	return e.target != nil && e.target.parent != nil && e.target.parent.name.holdsMarks() && anchor.IsDraft(e.op)
}

// draftsLast orders edits so that the marks of all texts need only one further commit.
func draftsLast(edits []edit) []edit {
	var drafts []edit
	for _, e := range edits {
		if e.isDraft() {
			drafts = append(drafts, e)
		}
	}
	return append(slices.DeleteFunc(edits, edit.isDraft), drafts...)
}

// stamped returns an edit's operation for the commit of this Tx. ok is false for a mark whose text that commit changes.
func (tx *Tx) stamped(e edit) (op commit.Op, ok bool) {
	if !e.isDraft() {
		return e.op, true
	}
	h := tx.doc.history
	text, _ := e.target.parent.name.markedText()
	p := tx.path(tx.importPath(e.target.parent.parent), text)
	return anchor.Stamp(e.op, h.named(h.byID(h.tips()))), !p.edited && !p.cleared
}

// revertMarks replaces an undo's edits of marks by ones that follow the restored characters. The Tx takes no further edits.
func (r *reverting) revertMarks(tx *Tx) {
	fixed := newTx(r.doc)
	r.revertMarksBelow(tx, fixed, nil)
	tx.edits = slices.DeleteFunc(tx.edits, func(e edit) bool {
		return e.target.name.holdsMarks() || e.target.parent.known().name.holdsMarks()
	})
	tx.edits = append(tx.edits, fixed.edits...)
	r.fail(fixed.err)
}

func (r *reverting) revertMarksBelow(tx, fixed *Tx, parent *path) {
	children := *tx.below(parent)
	for _, n := range slices.SortedFunc(maps.Keys(children), name.compare) {
		text, marked := n.markedText()
		if n.kind == commit.Text && children[marksName(n.key)] == nil {
			text = n
			marked = r.hadMarks(tx.find(children[n]))
		}
		if marked {
			fixed.writeMarks(fixed.importPath(parent), marksName(text.key), r.marksAfter(tx, tx.path(parent, text))...)
		} else if n.kind == commit.Map {
			r.revertMarksBelow(tx, fixed, children[n])
		}
	}
}

// hadMarks reports whether a text, which may be nil, has marks or had any since it was loaded.
func (r *reverting) hadMarks(o *object) bool {
	return o != nil && (o.marks() != nil || r.doc.history.marks.byText[o] != nil)
}

func (r *reverting) marksAfter(tx *Tx, p *path) []anchor.Write {
	d := r.doc
	h := r.doc.history
	o := tx.find(p)
	if o == nil {
		return nil
	}
	at := append(o.parent.names(), marksName(p.name.key))
	ideal := &rollback{doc: d, touched: new(writeSet), judge: r.judge, version: r.version, first: r.first, from: r.from}
	*ideal.touched.reach(at) = writeSet{edited: true, cleared: true, made: true}
	r.fail(ideal.find())
	hunks, err := ideal.letters(o).hunks()
	r.fail(err)
	x, err := d.markIndex(o)
	r.fail(err)
	t := o.content.(*text)
	ops := tx.ops(p)
	if p.cleared {
		ops = slices.Insert(ops, 0, commit.Op{Code: commit.OpDelete, Count: t.seq.Len()})
	}
	idealText := (&edits[rune]{list: hunks, read: t.part}).whole(t.seq.Len())
	return x.Undo(anchor.Undo{
		Text:           t.rope.String(),
		Registers:      h.marksIn(o.marks()),
		Ops:            ops,
		Version:        r.version,
		Ideal:          r.judge,
		IdealText:      string(idealText),
		IdealRegisters: h.marksIn(ideal.root.descend(at)),
		IsUndo:         func(n int) bool { return n >= r.first && len(h.undos[n]) > 0 },
	})
}

// touchMarksOf makes a correction move the marks that late commits have set in a text, if any, to an undo's copies.
func (f *rollback) touchMarksOf(text []name, late *writeSet) {
	last := len(text) - 1
	if at := append(slices.Clone(text[:last]), marksName(text[last].key)); late.covers(at) && f.doc.root.descend(at) != nil {
		f.touched.reach(at)
	}
}

// eraseMarks removes the marks whose characters are all deleted, so that a later horizon drops them.
func (d *Doc) eraseMarks(at Keys, m *object) {
	found, _ := d.findMarks(m) // the others stay
	for _, mark := range found {
		if mark.IsEmpty() {
			at.tx.writeMarks(at.at, m.name, anchor.Clear(mark.ID))
		}
	}
}

// marks copies the marks of the texts that are copied and sealed.
func (c *copying) marks(original *Doc) {
	version := []commit.ID{c.head.ID}
	for _, m := range c.marked {
		found, err := original.findMarks(m)
		if err != nil {
			c.err = err
		}
		for _, mark := range found {
			if !mark.IsEmpty() {
				op := anchor.Stamp(anchor.Draft(mark.ID, mark).Op, version)
				c.add(append(m.names(), name{mark.ID, commit.Register}), op)
			}
		}
	}
	c.seal()
}

// MoveMarks implements repair.Editor.
func (r repairing) MoveMarks(path []repair.Name, to map[int]anchor.Place) {
	p := r.tx.pathOf(namesIn(path))
	o := r.tx.find(p)
	if o.marks() == nil {
		return
	}
	x, err := r.doc.markIndex(o)
	r.fail(err)
	r.tx.writeMarks(p.parent, o.marks().name, x.Carry(r.doc.history.marksIn(o.marks()), r.tx.ops(p), to)...)
}
