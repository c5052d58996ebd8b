package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Register edits a register.
type Register struct {
	tx     *edit.Tx
	at     *edit.Path
	beside bool // it shares its keys with other kinds: see Tx.Field
}

// Register returns the single-value register under key.
func (m Keys) Register(key string) Register {
	return Register{tx: m.tx, at: m.child(key, commit.Register)}
}

// MultiRegister returns the multi-value register under key, which keeps all concurrent values.
func (m Keys) MultiRegister(key string) Register {
	return Register{tx: m.tx, at: m.child(key, commit.MultiRegister)}
}

// Set sets the value, which has one of the types that [Keys.Set] takes.
func (r Register) Set(v any) {
	if !r.beside {
		r.tx.Replace(r.at)
	}
	r.tx.Put(r.at, commit.OpSet, v)
}

// Clear removes the value, but no other kind under the same key. A concurrent Set survives.
func (r Register) Clear() { r.tx.Clear(r.at) }

// Value returns the register's value; for a multi-value register, a []any with the winner
// first. ok is false if it is empty.
func (r Register) Value() (v any, ok bool) {
	for op := range r.tx.Backward(r.at) {
		v := commit.Value(op.Data)
		if r.at.Name.Kind == commit.MultiRegister {
			return []any{v}, true
		}
		return v, true
	}
	if c, ok := r.tx.Have(r.at).(*state.Register); ok && c.Live() {
		return c.View(r.tx.Doc().History), true
	}
	return nil, false
}
