package crdttest

import (
	"bytes"
	"crypto/ed25519"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// replica is a Doc, and the blocks it has applied.
type replica struct {
	number  int
	key     ed25519.PrivateKey
	doc     *crdt.Doc
	applied []block.Block // in their order
	blocks  map[commit.ID]block.Block
	all     map[commit.ID]block.Block // that any replica has ever applied
	shadow  shadow                    // nil once the replica has begun with a base
}

// Block finds a block for the Doc.
func (r *replica) Block(id commit.ID) (block.Block, error) {
	b, ok := r.blocks[id]
	if !ok {
		return b, fmt.Errorf("get %s: %w", id, block.ErrNotFound)
	}
	return b, nil
}

func keyOf(n int) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(n + 1)}, ed25519.SeedSize))
}

func authorOf(n int) commit.Author { return commit.AuthorOf(keyOf(n)) }

// start resets the replica to an empty one.
func (r *replica) start(id commit.ID) {
	r.applied, r.blocks = nil, make(map[commit.ID]block.Block)
	r.doc = crdt.New(id, commit.AuthorOf(r.key), r)
	r.doc.Deltas() // from now on
	r.shadow = make(shadow)
}

func (r *replica) keep(blocks ...block.Block) {
	for _, b := range blocks {
		id, _ := commit.IDOf(b.Cid())
		r.blocks[id], r.all[id] = b, b
		r.applied = append(r.applied, b)
	}
}

// take applies a message.
func (r *replica) take(m message) (crdt.Report, error) {
	if m.base != nil {
		if err := r.adopt(m.base, m.blocks, m.heads); err != nil {
			return crdt.Report{}, err
		}
	}
	return r.receive(m.blocks, m.heads)
}

func (r *replica) receive(blocks []block.Block, heads []crdt.Head) (crdt.Report, error) {
	report, err := r.doc.Apply(blocks, heads)
	if err != nil {
		return report, fmt.Errorf("replica %d: %w", r.number, err)
	}
	r.keep(report.Applied...)
	r.drop(report.Outside)
	return report, nil
}
