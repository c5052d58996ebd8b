package workspace

import (
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// delegateNotice is the notice by which an owner has the members create delegated documents, which they do not own.
const delegateNotice = "delegate:"

// Delegates reports whether that notice stands.
func (t *Team) Delegates() bool { return t.notices.delegates }

// Delegate returns the amendment with that notice.
func (t *Team) Delegate(by commit.Author) (crdt.Amendment, error) {
	if t.Role(by) < commit.Owner {
		return crdt.Amendment{}, fmt.Errorf("only an owner's device decides who owns new documents; do it there: %w", crdt.ErrRole)
	}
	return t.statement(by, delegateNotice), nil
}

// genesis describes the first commit of a member's document. A delegated one names the whole team, since its creator may
// lack the role to add anyone later.
func (t *Team) genesis(creator crdt.Device, wall uint64) crdt.PrivateGenesis {
	g := crdt.PrivateGenesis{Wall: wall, Person: creator.Card.Person, Recovery: t.Recovery, Role: commit.Owner}
	copy(g.Label[:], documentLabel+string(t.id[:]))
	if !t.Delegates() || creator.Role == commit.Owner {
		return g
	}

	g.Role = creator.Role
	for _, m := range t.Members {
		if m.Card.Device != creator.Card.Device && m.Role != commit.Recovery {
			g.Members = append(g.Members, m.Grant)
		}
	}
	return g
}
