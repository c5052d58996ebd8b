package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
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
		tx.fail("edit a field without a path: %w", commit.ErrMalformed)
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
	r, ok := d.find(commit.Register, path).(*register)
	if !ok || !r.live() {
		return Field{}, false
	}
	return Field{slices.Clone(path), r.winner(d.history)}, true
}

// Fields returns the fields in the map at path and its nested maps, unordered.
func (d *Doc) Fields(path ...string) []Field {
	if m, ok := d.find(commit.Map, path).(*mapping); ok {
		return d.fields(nil, m, slices.Clip(path))
	}
	return nil
}

func (d *Doc) fields(list []Field, m *mapping, path []string) []Field {
	for _, o := range m.children {
		n := o.name
		switch c := o.content.(type) {
		case *mapping:
			list = d.fields(list, c, slices.Concat(path, []string{n.key}))
		case *register:
			if n.kind == commit.Register && c.live() {
				list = append(list, Field{slices.Concat(path, []string{n.key}), c.winner(d.history)})
			}
		}
	}
	return list
}
