package app

import (
	"bytes"
	"crypto/ed25519"
	"reflect"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// A bareDoc is a replica without a node, so that its type need not be known at compile time.
type bareDoc struct {
	*crdt.Doc
	t       *testing.T
	key     ed25519.PrivateKey
	blocks  blockMap // of all replicas
	applied []commit.ID
	root    *docvalue.Node // follows the deltas
}

type blockMap map[commit.ID]block.Block

func (m blockMap) Block(id commit.ID) (block.Block, error) { return m[id], nil }

func newBareTeam(t *testing.T, size int) (team []*bareDoc) {
	blocks, members := make(blockMap), make(map[commit.Author]commit.Role)
	for i := range size {
		d := &bareDoc{t: t, blocks: blocks, key: ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(1 + i)}, ed25519.SeedSize))}
		if team = append(team, d); i > 0 {
			members[commit.AuthorOf(d.key)] = commit.Write
		}
	}
	first, head, err := crdt.Create(team[0].key, crdt.Genesis{Members: members})
	team[0].check(err)
	blocks[head.ID] = first
	for _, d := range team {
		d.Doc = crdt.New(head.ID, commit.AuthorOf(d.key), blocks)
		d.Deltas()
		d.receive([]commit.ID{head.ID}, []crdt.Head{head})
	}
	return team
}

func (d *bareDoc) check(err error) {
	if err != nil {
		d.t.Helper()
		d.t.Fatal(err)
	}
}

// receive applies commits as package replica does.
func (d *bareDoc) receive(ids []commit.ID, heads []crdt.Head) {
	var blocks []block.Block
	for _, id := range ids {
		blocks = append(blocks, d.blocks[id])
	}
	report, err := d.Apply(blocks, heads)
	d.check(err)
	d.applied = append(d.applied, ids...)
	applied := report.Applied
	for round := 0; round < 3 && d.CrossesUndo(applied); round++ {
		d.check(d.CorrectUndos(applied))
		d.seal()
		applied = nil
	}
	d.seal()
}

// pull reports whether there was anything new.
func (d *bareDoc) pull(from *bareDoc) bool {
	ids := slices.DeleteFunc(slices.Clone(from.applied), d.Has)
	if len(ids) == 0 {
		return false
	}
	heads, err := from.Heads()
	d.check(err)
	d.receive(ids, heads)
	return true
}

func (d *bareDoc) meet(other *bareDoc) {
	for d.pull(other) || other.pull(d) {
	}
}

func (d *bareDoc) seal() (ids []commit.ID) {
	for {
		b, head, err := d.Seal(d.key, 0)
		if d.check(err); b.Size() == 0 {
			d.root = docvalue.Apply(d.root, d.MarkedDeltas())
			return ids
		}
		d.blocks[head.ID], d.applied, ids = b, append(d.applied, head.ID), append(ids, head.ID)
	}
}

func (d *bareDoc) transact(f func(*crdt.Tx) error) []commit.ID {
	d.check(d.Transact(f))
	return d.seal()
}

func (d *bareDoc) read(t reflect.Type) (*codec, *docvalue.Node, reflect.Value) {
	c, err := compile(t, docvalue.TagOf(commit.AuthorOf(d.key)))
	d.check(err)
	return c, d.root, c.value(d.root)
}

func (d *bareDoc) edit(t reflect.Type, f func(reflect.Value)) []commit.ID {
	c, root, v := d.read(t)
	f(v)
	return d.transact(docvalue.Edit{Base: root, Draft: encode(c, root, v), Now: root}.Write)
}
