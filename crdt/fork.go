package crdt

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// pieceMax limits the size in bytes of one insertion, where a long text or list is split into several.
const pieceMax = 64 << 10

// Fork creates a new document, signed with key, with the content of d, which may be a version
// from At. It returns the commits in order: the first names the source, and the others hold the
// state. History, roles and a MultiRegister's losing values are not copied; g sets the roles.
func (d *Doc) Fork(key ed25519.PrivateKey, g Genesis) ([]block.Block, Head, error) {
	heads, err := d.Heads()
	if err != nil {
		return nil, Head{}, err
	}
	g.From = []commit.ID{d.id}
	for _, h := range heads {
		g.From = append(g.From, h.ID)
	}
	first, head, err := Create(key, g)
	if err != nil {
		return nil, Head{}, err
	}
	return d.copyTo(first, head, key, g.Wall)
}

// ForkPrivate is Fork for a private copy, which is how a document of version 1 is migrated. The copy does not name
// its source, whose ID would let any keeper read it.
func (d *Doc) ForkPrivate(key ed25519.PrivateKey, g PrivateGenesis) ([]block.Block, Head, error) {
	if d.open != nil {
		return nil, Head{}, fmt.Errorf("fork %s: %w", d.id, ErrOpen)
	}
	first, head, err := CreatePrivate(key, g)
	if err != nil {
		return nil, Head{}, err
	}
	return d.copyTo(first, head, key, g.Wall)
}

// copyTo returns the commits of a new document that begins with first and has the content of d.
func (d *Doc) copyTo(first block.Block, head Head, key ed25519.PrivateKey, wall uint64) ([]block.Block, Head, error) {
	c := copying{doc: New(head.ID, commit.AuthorOf(key), nil), history: d.history, key: key, wall: wall, blocks: []block.Block{first}, head: head}
	if _, err := c.doc.Apply(c.blocks, []Head{head}); err != nil {
		return nil, Head{}, err
	}
	c.take(c.doc.Rekey(key, wall))
	c.object(nil, d.root)
	c.seal()
	c.marks(d)
	if c.err != nil {
		return nil, Head{}, fmt.Errorf("fork %s: %w", d.id, c.err)
	}
	return c.blocks, c.head, nil
}

// From returns the document and heads that d was forked from. ok is false if d is not a fork.
func (d *Doc) From() (id commit.ID, heads []commit.ID, ok bool, err error) {
	b, err := d.genesis(d.source(nil))
	var c *commit.Commit
	if err == nil {
		c, _, err = commit.Decode(b)
	}
	var ops *commit.Ops
	if err == nil {
		ops, err = d.Ops(c)
	}
	if err != nil {
		return id, nil, false, fmt.Errorf("origin of %s: %w", d.id, err)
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
	doc     *Doc
	history *history // of the original
	key     ed25519.PrivateKey
	wall    uint64
	blocks  []block.Block
	head    Head
	err     error // the first

	marked []*object // the maps of marks, which are copied last
}

// seal ends a commit.
func (c *copying) seal() {
	if c.err != nil {
		return
	}
	c.take(c.doc.Seal(c.key, c.wall))
}

// take adds a commit, if one was made.
func (c *copying) take(b block.Block, head Head, err error) {
	c.err = err
	if err == nil && b.Size() > 0 {
		c.blocks, c.head = append(c.blocks, b), head
	}
}

// edit makes an edit of an object, in another commit if the last one is full.
func (c *copying) edit(names []name, f func(tx *Tx, p *path)) {
	update := func(tx *Tx) error {
		var p *path
		for _, n := range names {
			p = tx.path(p, n)
		}
		f(tx, p)
		return nil
	}
	err := c.doc.Update(update)
	if errors.Is(err, ErrFull) {
		c.seal()
		err = c.doc.Update(update)
	}
	c.err = cmp.Or(c.err, err)
}

// add makes an operation on an object.
func (c *copying) add(names []name, op commit.Op) {
	c.edit(names, func(tx *Tx, p *path) { tx.add(p, op) })
}

// object copies an object. A map gets an operation of its own only if it was made explicitly.
func (c *copying) object(names []name, o *object) {
	if o.name.holdsMarks() {
		c.marked = append(c.marked, o)
		return
	}
	if len(o.made) > 0 {
		c.add(names, commit.Op{Code: commit.OpMake})
	}
	o.content.fork(c, names)
}
