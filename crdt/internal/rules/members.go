package rules

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// Amendment is a change of membership. Package crdt documents the fields.
type Amendment struct {
	Grants []commit.Grant
	Remove *Removal
}

// Removal is the target of an Amendment.
type Removal struct {
	Device commit.Author
	Person commit.Person
	Cut    []commit.ID
}

// LostMembers is the changes of membership by lost devices that a recovery has voided.
type LostMembers struct {
	Removed  []authority.Member // that have their roles back
	Removals []Amendment        // repeat those changes
	Invited  []authority.Member
}

// Manages reports whether a role is that of a manager or an owner. The recovery key is offline, so it takes no part in
// a document's upkeep.
func Manages(r commit.Role) bool { return r == commit.Manage || r == commit.Owner }

// SortedAuthors returns the keys of a map in order.
func SortedAuthors(m map[commit.Author]commit.Role) []commit.Author {
	authors := make([]commit.Author, 0, len(m))
	for a := range m {
		authors = append(authors, a)
	}
	slices.SortFunc(authors, func(a, b commit.Author) int { return slices.Compare(a[:], b[:]) })
	return authors
}
