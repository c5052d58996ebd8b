package crdttest

import (
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A replica and a proof of membership accept the same first commits as the reference, for all roles of three devices.
func TestFirstCommits(t *testing.T) {
	const n = commit.Recovery + 1
	all := identities()
	author := all[0]
	for i := range n * n * n {
		roles := []commit.Role{i % n, i / n % n, i / n / n}
		var grants []commit.Grant
		for k, role := range roles {
			if role > commit.None {
				grants = append(grants, commit.Grant{Card: all[k].card, Role: role})
			}
		}
		slices.SortFunc(grants, commit.Grant.Compare)

		for _, delegated := range []bool{false, true} {
			c := &commit.Commit{Gen: 1, Author: author.card.Device, Envelope: &commit.Envelope{Delegated: delegated}}
			commit.SignAmendment(author.signing, commit.ID{}, c, commit.Amendment{Grants: grants})
			blocks := []block.Block{must.Get(c.Encode())}
			id, _ := commit.IDOf(blocks[0].Cid())

			doc := crdt.New(id, c.Author, nil)
			_, refusal := doc.RoleWith(c.Author, blocks)
			report := must.Get(doc.Apply(blocks, []crdt.Head{{ID: id, Signature: commit.Sign(author.signing, id, id)}}))
			if want := acceptsFirst(delegated, roles[0], roles[1:]); doc.Has(id) != want || (refusal == nil) != want {
				t.Errorf("roles %v, delegated %t: rejected with %v, and as a proof with %v", roles, delegated, report.Rejected, refusal)
			}
		}
	}
}
