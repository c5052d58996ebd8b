package edit

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// Grant gives an author a role, if the rules let an edit do that.
func (tx *Tx) Grant(author commit.Author, role commit.Role) {
	if tx.Detached() {
		return
	}
	if err := tx.doc.Rules.CheckGrant(author, role); err != nil {
		tx.Fail("%w", err)
	}
	if tx.grants == nil {
		tx.grants = make(map[commit.Author]commit.Role)
	}
	tx.grants[author] = role
	tx.Add(nil, commit.Op{Code: commit.OpRole, Count: int(role), Data: author[:]})
}

// requireManager fails a Tx whose grants leave no manager: no role could ever be changed again. It
// runs at the end, so a manager may resign first and appoint a successor second.
func (tx *Tx) requireManager() {
	if role, ok := tx.grants[tx.doc.Author]; !ok || role == commit.Manage {
		return
	}
	members := tx.doc.Rules.Members()
	maps.Copy(members, tx.grants)
	if !slices.Contains(slices.Collect(maps.Values(members)), commit.Manage) {
		tx.Fail("demote %s, the last manager: make another member a manager first: %w", tx.doc.Author, rules.ErrRole)
	}
}
