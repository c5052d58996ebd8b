package version1

import (
	"crypto/ed25519"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// NonceSize is the size of the nonce that starts a first commit's operations.
const NonceSize = 16

// Genesis describes a document's first commit. Package crdt documents the fields.
type Genesis struct {
	Nonce   [NonceSize]byte
	Wall    uint64
	Members map[commit.Author]commit.Role
	From    []commit.ID
}

// Create returns the first commit of a new document, signed with key.
func Create(key ed25519.PrivateKey, g Genesis) (block.Block, history.Head, error) {
	if len(key) != ed25519.PrivateKeySize {
		return block.Block{}, history.Head{}, fmt.Errorf("create document: a key of %d bytes is not an Ed25519 private key: %w", len(key), commit.ErrMalformed)
	}
	author := commit.AuthorOf(key)
	var w commit.Writer
	for _, m := range rules.SortedAuthors(g.Members) {
		if err := checkGrant(m, g.Members[m]); err != nil {
			return block.Block{}, history.Head{}, fmt.Errorf("create document: %w", err)
		}
		if m != author {
			w.Add(commit.Op{Code: commit.OpRole, Object: -1, Count: int(g.Members[m]), Data: m[:]})
		}
	}
	for _, id := range g.From {
		w.Add(commit.Op{Code: commit.OpFrom, Object: -1, Data: id[:]})
	}
	c := &commit.Commit{Gen: 1, Wall: g.Wall, Author: author, Ops: append(g.Nonce[:], w.Bytes()...)}
	b, err := c.Encode()
	if err != nil {
		return block.Block{}, history.Head{}, fmt.Errorf("create document: %w", err)
	}
	id, _ := commit.IDOf(b.Cid())
	return b, history.Head{ID: id, Signature: commit.Sign(key, id, id)}, nil
}

// checkGrant refuses a role that no replica can decode, and a member that can never commit.
func checkGrant(author commit.Author, role commit.Role) error {
	if role > commit.Manage {
		return fmt.Errorf("grant role %s: use None, Read, Write or Manage: %w", role, commit.ErrMalformed)
	}
	if author == (commit.Author{}) && role != commit.None {
		return fmt.Errorf("grant a role to the zero author: name the member's public key: %w", commit.ErrMalformed)
	}
	return nil
}

func (r *Rules) CheckGrant(author commit.Author, role commit.Role) error {
	if me := r.replica.Author; r.Role(me) < commit.Manage {
		return fmt.Errorf("grant role: author %s is not a manager: %w", me, rules.ErrRole)
	}
	return checkGrant(author, role)
}

func (r *Rules) Open(parents []int) int { return r.history.Open(r.replica.Author, parents) }

// Take makes a grant take effect before its commit is sealed. It voids nothing: its author has seen all applied commits.
func (r *Rules) Take(n, index int, op commit.Op) {
	if op.Code == commit.OpRole {
		r.grant(grant{commit: n, index: index, author: commit.Author(op.Data), role: commit.Role(op.Count)})
	}
}

func (r *Rules) Encode(_ int, parents []int, wall uint64, ops []byte, _ [][]byte, extended bool) (block.Block, error) {
	c := &commit.Commit{Wall: wall, Author: r.replica.Author, Ops: ops, Extended: extended}
	r.history.Link(c, parents, func(parent int) *commit.Signature {
		if o := r.Origin(parent); o.MustSign(c) {
			return o.Signature
		}
		return nil
	})
	return c.Encode()
}

func (r *Rules) Sealed(n int, parents []int, document []commit.Op) {
	r.trackHorizons(n, parents, r.roleAt(r.replica.Author, parents), document)
}
