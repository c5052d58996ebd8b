package core

import (
	"cmp"
	"crypto/ed25519"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Open opens a commit of this replica's author, and returns its number and the step for its operations. No commit can be
// applied until Seal.
func (d *Doc) Open(parents []int) (n int, step state.Step) {
	n = d.Rules.Open(parents)
	return n, d.State.Begin(n)
}

// Unsealed is the content of the open commit.
type Unsealed struct {
	Number   int
	Parents  []int
	Ops      []byte      // all operations, encoded
	Document []commit.Op // those without an object
	Blobs    [][]byte    // the sorted roots of the attachments that they write
	Extended bool        // one of them needs an extended commit
	Reverts  bool        // one of them is an OpRevert
}

// Seal closes the open commit, and returns it with its head.
func (d *Doc) Seal(key ed25519.PrivateKey, wall uint64, c Unsealed) (block.Block, history.Head, error) {
	if err := d.CheckKey(key); err != nil {
		return block.Block{}, history.Head{}, err
	}
	if c.Reverts {
		if err := d.signOldParent(key, c); err != nil {
			return block.Block{}, history.Head{}, fmt.Errorf("seal commit of %s: %w", d.ID, err)
		}
	}
	b, err := d.Rules.Encode(c.Number, c.Parents, wall, c.Ops, c.Blobs, c.Extended)
	if err != nil {
		return block.Block{}, history.Head{}, fmt.Errorf("seal commit of %s: %w", d.ID, err)
	}

	// The history has had the commit since it was opened, but only now is its ID known.
	id, _ := commit.IDOf(b.Cid())
	d.History.SetID(c.Number, id)
	d.Rules.Sealed(c.Number, c.Parents, c.Document)
	// The commit may be the witness of a horizon.
	if _, err := d.EnforceHorizons(d.Source()); err != nil {
		return block.Block{}, history.Head{}, fmt.Errorf("seal commit of %s: %w", d.ID, err)
	}
	d.waiting.Sealed(id)
	d.History.Close()

	head := history.Head{ID: id, Signature: commit.Sign(key, d.ID, id)}
	d.replica.Signatures.Put(id, head.Signature)
	d.dropSignatures()
	return b, head, nil
}

// OldParent returns the parent that a commit needs, besides the heads, to revert some commits: that of the oldest.
func (d *Doc) OldParent(targets []int) (parent, oldest int) {
	h := d.History
	oldest = slices.MinFunc(targets, func(a, b int) int { return cmp.Compare(h.Gens[a], h.Gens[b]) })
	return h.MainParent(h.Graph.Parents(nil, oldest)), oldest
}

// signOldParent provides the signature of a commit's OldParent. The target carries it, unless that parent is the author's.
func (d *Doc) signOldParent(key ed25519.PrivateKey, c Unsealed) error {
	h := d.History
	parent, oldest := d.OldParent(h.Undos[c.Number])
	id := h.IDs[parent]
	target, err := d.Source().decode(h.IDs[oldest])
	if err != nil {
		return err
	}
	for _, p := range target.Commit.Parents {
		if p.ID == id && p.Signature != nil {
			d.replica.Signatures.Put(id, p.Signature)
			return nil
		}
	}
	d.replica.Signatures.Put(id, commit.Sign(key, d.ID, id))
	return nil
}
