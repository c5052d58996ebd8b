package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Set edits a set of values.
type Set struct {
	tx *edit.Tx
	at *edit.Path
}

// Members returns the set under key.
func (m Keys) Members(key string) Set { return Set{m.tx, m.child(key, commit.Set)} }

// Add adds a value. It wins over a concurrent Remove.
func (s Set) Add(v any) {
	s.tx.Replace(s.at)
	s.tx.Put(s.at, commit.OpAdd, v)
}

// Remove removes a value.
func (s Set) Remove(v any) { s.tx.Put(s.at, commit.OpRemove, v) }

// Has reports whether the set contains v.
func (s Set) Has(v any) bool {
	data, err := commit.AppendValue(nil, v)
	if err != nil {
		s.tx.Fail("%w", err)
		return false
	}
	for op := range s.tx.Backward(s.at) {
		if string(op.Data) == string(data) {
			return op.Code == commit.OpAdd
		}
	}
	before, ok := s.tx.Have(s.at).(*state.Set)
	return ok && before.Has(string(data))
}

// Values returns the set's values, sorted by their encoding.
func (s Set) Values() []any {
	before, _ := s.tx.Have(s.at).(*state.Set)
	return state.Values(before.After(s.tx.Ops(s.at)))
}
