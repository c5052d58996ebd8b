package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Field is an immutable copy of a non-empty single-value register.
type Field struct {
	Path []string
	data string // a value's bytes
}

// Value returns the value, or nil for the zero Field.
func (f Field) Value() any {
	if f.data == "" {
		return nil
	}
	return commit.Value([]byte(f.data))
}

// Bytes returns the value without copying it, if it is a []byte.
func (f Field) Bytes() (s string, ok bool) {
	if f.data == "" {
		return "", false
	}
	return commit.Bytes(f.data)
}

// Field returns the register that Doc.Field finds at a path. Unlike Keys.Register, setting it
// replaces nothing else under its keys, so /a and /a/b can both have a value, as in a datastore.
// View and Get may then not show it.
func (tx *Tx) Field(path ...string) Register {
	if len(path) == 0 {
		tx.inner().Fail("edit a field without a path: %w", commit.ErrMalformed)
		return Register{}
	}
	m := tx.Keys
	for _, key := range path[:len(path)-1] {
		m = m.Map(key)
	}
	r := m.Register(path[len(path)-1])
	r.beside = true
	return r
}

// Field returns the register at path, even if another kind under its keys hides it.
func (d *Doc) Field(path ...string) (f Field, ok bool) {
	o := d.core.State.Object(commit.Register, path)
	if o == nil {
		return Field{}, false
	}
	r, ok := o.Content.(*state.Register)
	if !ok || !r.Live() {
		return Field{}, false
	}
	return Field{slices.Clone(path), r.Winner(d.core.History)}, true
}

// Fields returns the fields in the map at path and its nested maps, unordered.
func (d *Doc) Fields(path ...string) []Field {
	if o := d.core.State.Object(commit.Map, path); o != nil {
		return appendFields(nil, d.core.History, o.Content.(*state.Map), slices.Clip(path))
	}
	return nil
}

func appendFields(list []Field, h *history.History, m *state.Map, path []string) []Field {
	for _, o := range m.All() {
		n := o.Name
		switch c := o.Content.(type) {
		case *state.Map:
			list = appendFields(list, h, c, slices.Concat(path, []string{n.Key}))
		case *state.Register:
			if n.Kind == commit.Register && c.Live() {
				list = append(list, Field{slices.Concat(path, []string{n.Key}), c.Winner(h)})
			}
		}
	}
	return list
}
