// Package workspace decides how the documents of a workspace follow the membership of its index, which is a private
// document too. docs/protocols/workspaces.md states the rules, and why a removal holds by them.
//
// Every decision is a function of two documents in memory. The package has no clock, disk or network, and needs
// no record of progress, so a crash loses nothing. Package spaces drives it.
//
// Read team.go first, for the membership of an index, and then review.go, which compares a document with it. This file
// ties documents to their index, and listing.go has the index's content. trash.go and notice.go decide about deletions,
// leave.go about members who ask to be removed, and ownership.go about the owners of new documents.
//
// Invariant: a device that knows of a removal, or has a document that shows its index to be old, gives the removed
// person no key and seals no edit under a key that the person has.
package workspace

import (
	"crypto/ed25519"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// A label begins with one of these. That of a document goes on with a prefix of its index's ID.
const (
	indexLabel    = "p2pindex"
	documentLabel = "p2pspace"
	prefixSize    = crdt.LabelSize - len(documentLabel)
)

// Kind is the part that a document plays in a workspace.
type Kind int

// The kinds.
const (
	Unrelated Kind = iota
	Index
	Document
)

// Key is equal for an index and its documents. It includes the recovery key, since a creator who has named another
// could never be removed.
type Key struct {
	prefix   [prefixSize]byte
	recovery commit.Author
}

// MayName reports whether the key's index may have this ID.
func (k Key) MayName(id commit.ID) bool { return k.prefix == [prefixSize]byte(id[:]) }

// Of returns a document's place in a workspace. It is Unrelated until the first commit has arrived.
func Of(core *crdt.Doc) (Kind, Key) {
	if core.AmendmentCount() == 0 {
		return Unrelated, Key{}
	}
	return OfFirst(core.ID(), roster.Authority(core).Entry(0).Block)
}

// OfFirst is Of for a document's first commit.
func OfFirst(id commit.ID, first block.Block) (Kind, Key) {
	c, a := roster.AmendmentOf(first)
	if a == nil {
		return Unrelated, Key{}
	}
	var recovery commit.Author
	for _, g := range a.Grants {
		if g.Role == commit.Recovery {
			recovery = g.Card.Device
		}
	}

	switch salt := c.Envelope.Salt[:]; string(salt[:len(indexLabel)]) {
	case indexLabel:
		return Index, Key{[prefixSize]byte(id[:]), recovery}
	case documentLabel:
		return Document, Key{[prefixSize]byte(salt[len(documentLabel):]), recovery}
	}
	return Unrelated, Key{}
}

// CreateIndex returns the first commit of a workspace's index.
func CreateIndex(key ed25519.PrivateKey, g crdt.PrivateGenesis) (block.Block, crdt.Head, error) {
	copy(g.Label[:], indexLabel)
	return crdt.CreatePrivate(key, g)
}

// Create returns the first two commits of a new document, which has all members of the team.
func (t *Team) Create(key ed25519.PrivateKey, wall uint64) ([]block.Block, crdt.Head, error) {
	me, _ := t.Members.Find(commit.AuthorOf(key))
	if me.Role < commit.Write {
		return nil, crdt.Head{}, fmt.Errorf("only a writer adds documents to a workspace: %w", crdt.ErrRole)
	}
	g := t.genesis(me, wall)
	first, head, err := crdt.CreatePrivate(key, g)
	if err != nil {
		return nil, head, err
	}

	// The stamp needs a commit of its own, since the first has a grant to the creator already.
	core := crdt.New(head.ID, me.Card.Device, onlyBlock{first})
	if _, err := core.Apply([]block.Block{first}, []crdt.Head{head}); err != nil {
		return nil, head, err
	}
	me.Role = g.Role
	grants := append(t.Review(core).grantsBy(me), t.stamp(me.Card, stampPrefix))
	second, head, _, err := core.Amend(key, wall, crdt.Amendment{Grants: grants})
	return []block.Block{first, second}, head, err
}

// onlyBlock is the store of a document with one commit.
type onlyBlock struct{ first block.Block }

func (s onlyBlock) Block(commit.ID) (block.Block, error) { return s.first, nil }
