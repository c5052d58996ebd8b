// Package fork copies the content of a document into a new one, as ordinary edits. History, roles, the losing values of
// registers and the hidden content of deleted items stay behind.
//
// Invariant: the copy shows the same content as the original, whichever versions the two have.
package fork

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/anchor"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Copy returns the commits of a new document that begins with some commits, which have no edits, and has the content of d.
// It returns their head too.
func Copy(d *core.Doc, texts *richtext.Texts, beginning []block.Block, head history.Head, key ed25519.PrivateKey, wall uint64) ([]block.Block, history.Head, error) {
	id, _ := commit.IDOf(beginning[0].Cid()) // Apply refuses any other block
	to := core.New(id, commit.AuthorOf(key), nil)
	c := copying{editor: edit.NewEditor(to), history: d.History, key: key, wall: wall, blocks: slices.Clone(beginning), head: head}
	if _, err := to.Apply(c.blocks, []history.Head{head}); err != nil {
		return nil, history.Head{}, err
	}

	c.take(c.editor.Rekey(key, wall))
	c.object(nil, d.State.Root)
	c.seal()
	c.marks(texts)
	if c.err != nil {
		return nil, history.Head{}, fmt.Errorf("fork %s: %w", d.ID, c.err)
	}
	return c.blocks, c.head, nil
}

// Origin returns the document and the heads that the first commit of d names as its source. ok is false if it names none.
func Origin(d *core.Doc) (id commit.ID, heads []commit.ID, ok bool, err error) {
	b, err := d.Rules.Genesis(d.Source())
	var c *commit.Commit
	if err == nil {
		c, _, err = commit.Decode(b)
	}
	var ops *commit.Ops
	if err == nil {
		ops, err = d.OpsOf(c)
	}
	if err != nil {
		return id, nil, false, fmt.Errorf("origin of %s: %w", d.ID, err)
	}
	for _, op := range ops.Document {
		if op.Code == commit.OpFrom && !ok {
			id, ok = commit.ID(op.Data), true
		} else if op.Code == commit.OpFrom {
			heads = append(heads, commit.ID(op.Data))
		}
	}
	return id, heads, ok, nil
}

// copying is the state of a fork that is being written.
type copying struct {
	editor  *edit.Editor
	history *history.History // of the original
	key     ed25519.PrivateKey
	wall    uint64
	blocks  []block.Block
	head    history.Head
	err     error // the first

	marked []*state.Object // the maps of marks, which are copied last
}

// seal ends a commit.
func (c *copying) seal() {
	if c.err != nil {
		return
	}
	c.take(c.editor.Seal(c.key, c.wall))
}

// take adds a commit, if one was made.
func (c *copying) take(b block.Block, head history.Head, err error) {
	c.err = err
	if err == nil && b.Size() > 0 {
		c.blocks, c.head = append(c.blocks, b), head
	}
}

// edit makes an edit of an object, in another commit if the last one is full.
func (c *copying) edit(names []state.Name, f func(tx *edit.Tx, p *edit.Path)) {
	update := func() error {
		tx := new(edit.Tx)
		return c.editor.Update(tx, func() error {
			f(tx, tx.PathOf(names))
			return nil
		})
	}
	err := update()
	if errors.Is(err, edit.ErrFull) {
		c.seal()
		err = update()
	}
	c.err = cmp.Or(c.err, err)
}

// add makes an operation on an object.
func (c *copying) add(names []state.Name, op commit.Op) {
	c.edit(names, func(tx *edit.Tx, p *edit.Path) { tx.Add(p, op) })
}

// object copies an object. A map gets an operation of its own only if it was made explicitly.
func (c *copying) object(names []state.Name, o *state.Object) {
	if o.Name.HoldsMarks() {
		c.marked = append(c.marked, o)
		return
	}
	if len(o.Made) > 0 {
		c.add(names, commit.Op{Code: commit.OpMake})
	}

	switch content := o.Content.(type) {
	case *state.Map:
		for _, child := range o.Children() {
			if !child.IsDeleted(c.history) {
				c.object(append(slices.Clone(names), child.Name), child)
			}
		}
	case state.Sequence:
		for piece, n := range content.Pieces([]byte(content.Data(0, content.Len()))) {
			c.edit(names, func(tx *edit.Tx, p *edit.Path) { tx.Insert(p, p.Length, n, piece) })
		}
	case state.Plain:
		for _, op := range content.Recreate(c.history) {
			c.add(names, op)
		}
	}
}

// marks copies the marks of the texts that are copied and sealed.
func (c *copying) marks(original *richtext.Texts) {
	version := []commit.ID{c.head.ID}
	for _, m := range c.marked {
		found, err := original.Find(m)
		if err != nil {
			c.err = err
		}
		for _, mark := range found {
			if !mark.IsEmpty() {
				op := anchor.Stamp(anchor.Draft(mark.ID, mark).Op, version)
				c.add(append(m.Names(), state.Name{Key: mark.ID, Kind: commit.Register}), op)
			}
		}
	}
	c.seal()
}
