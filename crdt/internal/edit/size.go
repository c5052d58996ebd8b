package edit

import "github.com/p2pnode/p2pnode/crdt/commit"

// opsMax limits a commit's operations in bytes. It leaves room for parents with signatures, and for refs.
const opsMax = commit.SizeMax - 16<<10

const (
	// editSize is an upper bound of an edit's encoded size without its value, in bytes.
	editSize = 32
	// objectSize is the approximate encoded size of an object without its key.
	objectSize = 8
	// valueSize is the encoding overhead of a long value.
	valueSize = 4
)

// listedSize is the size of a root in a commit's control, with its length.
const listedSize = 1 + commit.BlobRootSize

// ValueSizeMax returns the size in bytes of the largest value that can be set or added at path.
// An Update must fit in one commit, so the limit is the same for all documents.
func ValueSizeMax(path ...string) int {
	size := opsMax - editSize - valueSize
	for _, key := range path {
		size -= len(key) + objectSize
	}
	return max(size, 0)
}

// cost returns the bytes and objects that an operation would add to the Tx.
func (tx *Tx) cost(target *Path, op commit.Op) (size, objects int) {
	size = editSize + len(op.Data) + listedSize*countBlobs(target, op)
	for p := target; p != nil && !p.edited; p = p.Parent {
		objects++
		size += objectSize + len(p.Name.Key)
	}
	return size, objects
}

// valuesOf returns the concatenated values of an operation.
func valuesOf(target *Path, op commit.Op) []byte {
	if target == nil {
		return nil
	}
	return op.Values(target.Name.Kind)
}

// countBlobs returns the number of attachments that an operation names.
func countBlobs(target *Path, op commit.Op) (n int) {
	for range commit.BlobRoots(valuesOf(target, op)) {
		n++
	}
	return n
}
