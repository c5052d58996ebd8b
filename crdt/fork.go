package crdt

import (
	"crypto/ed25519"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/fork"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// Fork creates a new document, signed with key, with the content of d, which may be a version
// from At. It returns the commits in order: the first names the source, and the others hold the
// state. History, roles and a MultiRegister's losing values are not copied; g sets the roles.
func (d *Doc) Fork(key ed25519.PrivateKey, g Genesis) ([]block.Block, Head, error) {
	heads, err := d.Heads()
	if err != nil {
		return nil, Head{}, err
	}
	g.From = []commit.ID{d.ID()}
	for _, h := range heads {
		g.From = append(g.From, h.ID)
	}
	first, head, err := Create(key, g)
	if err != nil {
		return nil, Head{}, err
	}
	return d.copyTo([]block.Block{first}, head, key, g.Wall)
}

// ForkPrivate is Fork for a private copy, which is how a document of version 1 is migrated. The copy does not name
// its source, whose ID would let any keeper read it.
func (d *Doc) ForkPrivate(key ed25519.PrivateKey, g PrivateGenesis) ([]block.Block, Head, error) {
	first, head, err := CreatePrivate(key, g)
	if err != nil {
		return nil, Head{}, err
	}
	return d.ForkOnto(key, g.Wall, []block.Block{first}, head)
}

// ForkOnto is Fork for a copy that has a beginning already: its first commit, and any changes of its members, with their
// head. The result starts with those.
func (d *Doc) ForkOnto(key ed25519.PrivateKey, wall uint64, beginning []block.Block, head Head) ([]block.Block, Head, error) {
	if err := d.core.History.CheckSealed("fork"); err != nil {
		return nil, Head{}, err
	}
	if len(beginning) == 0 {
		return nil, Head{}, fmt.Errorf("fork %s: the copy lacks its first commit: %w", d.ID(), ErrMissing)
	}
	return d.copyTo(beginning, head, key, wall)
}

// copyTo returns the commits of a new document that has a beginning and the content of d.
func (d *Doc) copyTo(beginning []block.Block, head Head, key ed25519.PrivateKey, wall uint64) ([]block.Block, Head, error) {
	blocks, last, err := fork.Copy(d.core, d.texts, beginning, history.Head(head), key, wall)
	return blocks, Head(last), err
}

// From returns the document and heads that d was forked from. ok is false if d is not a fork.
func (d *Doc) From() (id commit.ID, heads []commit.ID, ok bool, err error) {
	return fork.Origin(d.core)
}
