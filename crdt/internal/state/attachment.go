package state

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Roots is a set of the roots of attachments.
type Roots map[string]struct{}

// Add adds the roots among concatenated values.
func (r *Roots) Add(values []byte) {
	for root := range commit.BlobRoots(values) {
		if *r == nil {
			*r = make(Roots)
		}
		(*r)[string(root)] = struct{}{}
	}
}

// Sorted returns the roots in the order of a commit's control.
func (r Roots) Sorted() (list [][]byte) {
	if len(r) == 0 {
		return nil // sorting allocates, and most commits have no attachment
	}
	for _, root := range slices.Sorted(maps.Keys(r)) {
		list = append(list, []byte(root))
	}
	return list
}
