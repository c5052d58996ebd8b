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

// Loss selects among the work that recoveries have voided.
type Loss struct {
	Of func(commit.Author) bool // the lost devices; nil for all
	// Known is a version. The work that it has together with its recovery is left out.
	Known []int
}

// LostMembers is the changes of membership by lost devices that a recovery has voided.
type LostMembers struct {
	Removals []LostRemoval
	Invited  []authority.Member
}

// LostRemoval is a void removal or demotion of one device.
type LostRemoval struct {
	Commit commit.ID
	Member authority.Member // with the role that it has back
	Again  Amendment        // has the same effect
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
