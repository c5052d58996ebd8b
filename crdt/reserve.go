package crdt

import "github.com/p2pnode/p2pnode/crdt/internal/edit"

// ErrReserved means an edit of a key that [Doc.Reserve] protects, such as the list of a workspace.
var ErrReserved = edit.ErrReserved

// Reserve runs f. Meanwhile an edit or undo that touches one of these keys of the root map, or anything below it, fails
// with [ErrReserved] and changes nothing.
func (d *Doc) Reserve(keys []string, f func() error) error {
	if f == nil {
		return d.refuseNil()
	}
	return d.editor.Reserve(keys, f)
}
