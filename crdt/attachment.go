package crdt

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// listedSize is the size of a root in a commit's control, with its length.
const listedSize = 1 + commit.BlobRootSize

// roots is a set of the roots of attachments.
type roots map[string]struct{}

// add adds the roots among concatenated values.
func (r *roots) add(values []byte) {
	for root := range commit.BlobRoots(values) {
		if *r == nil {
			*r = make(roots)
		}
		(*r)[string(root)] = struct{}{}
	}
}

// sorted returns the roots in the order of a commit's control.
func (r roots) sorted() (list [][]byte) {
	for _, root := range slices.Sorted(maps.Keys(r)) {
		list = append(list, []byte(root))
	}
	return list
}

// valuesOf returns the concatenated values of an operation.
func valuesOf(target *path, op commit.Op) []byte {
	if target == nil {
		return nil
	}
	return op.Values(target.name.kind)
}

// countBlobs returns the number of attachments that an operation names.
func countBlobs(target *path, op commit.Op) (n int) {
	for range commit.BlobRoots(valuesOf(target, op)) {
		n++
	}
	return n
}

// blobRoots returns the sorted roots of all attachments in the state. They include values that View does not show,
// such as the loser of two concurrent writes: an undo can bring those back.
func (d *Doc) blobRoots() [][]byte {
	var found roots
	d.root.content.addBlobs(&found)
	return found.sorted()
}
