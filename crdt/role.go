package crdt

import (
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Grant gives an author a role. A role below Write voids the author's commits that this replica has
// not seen. The Tx fails with ErrRole if it would leave the document without a manager.
func (tx *Tx) Grant(author commit.Author, role commit.Role) {
	if tx.detached() {
		return
	}
	if tx.doc.Private() {
		tx.fail("grant role: a private document invites by contact card: %w", ErrVersion)
	}
	if mine := tx.doc.Role(tx.doc.author); mine < commit.Manage {
		tx.fail("grant role: author %s is not a manager: %w", tx.doc.author, ErrRole)
	}
	if err := checkGrant(author, role); err != nil {
		tx.fail("%w", err)
	}
	if tx.grants == nil {
		tx.grants = make(map[commit.Author]commit.Role)
	}
	tx.grants[author] = role
	tx.add(nil, commit.Op{Code: commit.OpRole, Count: int(role), Data: author[:]})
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

// requireManager fails a Tx whose grants leave no manager: no role could ever be changed again. It
// runs at the end, so a manager may resign first and appoint a successor second.
func (tx *Tx) requireManager() {
	if role, ok := tx.grants[tx.doc.author]; !ok || role == commit.Manage {
		return
	}
	members := tx.doc.Members()
	maps.Copy(members, tx.grants)
	if !slices.Contains(slices.Collect(maps.Values(members)), commit.Manage) {
		tx.fail("demote %s, the last manager: make another member a manager first: %w", tx.doc.author, ErrRole)
	}
}

// governs reports whether an operation is one that only managers may make.
func governs(op commit.Op) bool { return op.Code == commit.OpRole || op.Code == commit.OpHorizon }

// sortedAuthors returns the keys of a map in order.
func sortedAuthors(m map[commit.Author]commit.Role) []commit.Author {
	authors := make([]commit.Author, 0, len(m))
	for a := range m {
		authors = append(authors, a)
	}
	slices.SortFunc(authors, func(a, b commit.Author) int { return slices.Compare(a[:], b[:]) })
	return authors
}
