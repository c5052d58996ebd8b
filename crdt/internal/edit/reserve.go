package edit

import (
	"errors"
	"fmt"
	"slices"
)

// ErrReserved means an edit of a key that Reserve protects.
var ErrReserved = errors.New("the key is reserved")

// Reserve runs f, and meanwhile refuses all edits at or below some keys of the root map.
func (e *Editor) Reserve(keys []string, f func() error) error {
	outer := e.reserved
	e.reserved = slices.Concat(outer, keys)
	defer func() { e.reserved = outer }()
	return f()
}

func (e *Editor) checkReserved(edits []Edit) error {
	if len(e.reserved) == 0 {
		return nil
	}
	for _, x := range edits {
		if path := x.Target.keys(); len(path) > 0 && slices.Contains(e.reserved, path[0]) {
			return fmt.Errorf("edit %q in %s: %w", path[0], e.doc.ID, ErrReserved)
		}
	}
	return nil
}
