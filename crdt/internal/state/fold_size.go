package state

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// FoldedSize returns about the bytes that the state and the list of its attachments take in a base. It omits deleted
// items, which are erased before a horizon. Unlike Fold, it copies only one value at a time.
func (st *State) FoldedSize() int {
	w := &writer{&history.Writer{Number: []int32{0}}}
	w.Graph.Add()
	var blobs Roots
	st.Root.Content.addBlobs(&blobs)
	return st.foldedSize(w, st.Root) + len(blobs)*(1+commit.BlobRootSize)
}

func (st *State) foldedSize(w *writer, o *Object) int {
	o = o.peeked()
	if !o.Live() || o.IsDeleted(st.history) {
		return 0
	}
	m, isMap := o.Content.(*Map)
	if !isMap {
		w.Data = w.Data[:0]
		w.object(o.fold(nil, st.history))
		return len(w.Data)
	}

	const numbers = 4 // bytes of the key's length, the kind, and the counts of dots and children
	size := len(o.Name.Key) + numbers + min(len(o.Made), 1)
	for _, child := range m.All() {
		size += st.foldedSize(w, child)
	}
	return size
}
