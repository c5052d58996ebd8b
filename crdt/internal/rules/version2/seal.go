package version2

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// Genesis describes a document's first commit. Package crdt documents the fields.
type Genesis struct {
	Wall     uint64
	Person   commit.Person
	Recovery commit.Card
	Members  []commit.Grant
	Label    [LabelSize]byte
	Role     commit.Role
}

// LabelSize leaves 8 random bytes in the salt, which tell apart the documents of one author and millisecond.
const LabelSize = 24

// Create returns the first commit of a document, signed with key.
func Create(key ed25519.PrivateKey, g Genesis) (block.Block, history.Head, error) {
	if len(key) != ed25519.PrivateKeySize {
		return block.Block{}, history.Head{}, fmt.Errorf("create document: a key of %d bytes is not an Ed25519 private key: %w", len(key), commit.ErrMalformed)
	}
	role := cmp.Or(g.Role, commit.Owner)
	c := &commit.Commit{Gen: 1, Wall: g.Wall, Author: commit.AuthorOf(key), Envelope: &commit.Envelope{Delegated: role != commit.Owner}}
	rand.Read(c.Envelope.Salt[:]) // it never fails
	if g.Label != [LabelSize]byte{} {
		copy(c.Envelope.Salt[:], g.Label[:])
	}
	grants := append(slices.Clone(g.Members),
		commit.Grant{Card: commit.NewCard(key, g.Person), Role: role}, commit.Grant{Card: g.Recovery, Role: commit.Recovery})
	if err := sortGrants(grants); err != nil {
		return block.Block{}, history.Head{}, fmt.Errorf("create document: %w", err)
	}
	commit.SignAmendment(key, commit.ID{}, c, commit.Amendment{Grants: grants})
	b, err := c.Encode()
	id, _ := commit.IDOf(b.Cid())
	if err == nil {
		err = new(authority.Roster).Prove(id, b)
	}
	if err != nil {
		return block.Block{}, history.Head{}, fmt.Errorf("create document: %w", err)
	}
	return b, history.Head{ID: id, Signature: commit.Sign(key, id, id)}, nil
}

func (p *Rules) CheckEdit() error {
	_, err := p.EditEpoch()
	return err
}

func (p *Rules) CheckGrant(commit.Author, commit.Role) error {
	return fmt.Errorf("grant role: a private document invites by contact card: %w", rules.ErrVersion)
}

func (p *Rules) HoldsAttachments() bool { return true }

func (p *Rules) Open(parents []int) int {
	n := p.history.Open(p.replica.Author, parents)
	p.followInBallots(n, parents)
	p.setEpoch(n, p.chosen.epoch) // CheckEdit has chosen it
	p.place(n, parents, false)
	return n
}

// An edit holds nothing that the rules depend on.
func (p *Rules) Take(int, int, commit.Op)       {}
func (p *Rules) Sealed(int, []int, []commit.Op) {}

func (p *Rules) Encode(n int, parents []int, wall uint64, ops []byte, blobs [][]byte, extended bool) (block.Block, error) {
	control := commit.Control{Blobs: blobs}
	c := p.header(parents, wall, &commit.Envelope{Control: control.Encode(), Epoch: p.epochOf(n)})
	c.Extended = extended
	p.replica.Keys.Seal(p.history.Doc, c, ops)
	return c.Encode()
}

func (p *Rules) DraftMerge() *commit.Control { return new(commit.Control) }

func (p *Rules) EncodeControl(key ed25519.PrivateKey, parents []int, wall uint64, control *commit.Control) (block.Block, error) {
	c := p.header(parents, wall, &commit.Envelope{Control: control.Encode()})
	c.Extended = control.Repeat != nil
	if control.Amendment != nil {
		commit.SignAmendment(key, p.history.Doc, c, *control.Amendment)
	}
	return c.Encode()
}

// header returns a commit by the replica's author, without an edit.
func (p *Rules) header(parents []int, wall uint64, envelope *commit.Envelope) *commit.Commit {
	c := &commit.Commit{Wall: wall, Author: p.replica.Author, Envelope: envelope}
	p.history.Link(c, parents, func(parent int) *commit.Signature {
		o := p.Origin(parent)
		if o.MustSign(c) || (o.MaySign(c) && !p.opensWith(parent, parents)) {
			return o.Signature
		}
		return nil
	})
	return c
}
