package crdt

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/rope"
)

// Reads within a Tx include its own edits so far. A read adds nothing to the commit.

// ops returns the Tx's operations on an object since the Tx last cleared it.
func (tx *Tx) ops(p *path) []commit.Op {
	if tx.detached() {
		return nil
	}
	ops := make([]commit.Op, len(p.edits))
	for i, e := range p.edits {
		ops[i] = tx.edits[e].op
	}
	return ops
}

// Value returns the register's value; for a multi-value register, a []any with the winner
// first. ok is false if it is empty.
func (r Register) Value() (v any, ok bool) {
	if n := len(r.at.known().edits); n > 0 {
		v := commit.Value(r.tx.edits[r.at.edits[n-1]].op.Data)
		if r.at.name.kind == commit.MultiRegister {
			return []any{v}, true
		}
		return v, true
	}
	if c, ok := r.tx.have(r.at).(*register); ok && c.live() {
		return c.view(r.tx.doc.history), true
	}
	return nil, false
}

// Value returns the sum of all additions, or the nearest int64.
func (c Counter) Value() int64 {
	var n amount
	if before, ok := c.tx.have(c.at).(*sum); ok {
		n = before.total()
	}
	for _, op := range c.tx.ops(c.at) {
		n.add(op.Delta)
	}
	return n.int64()
}

// Has reports whether the set contains v.
func (s Set) Has(v any) bool {
	data, err := commit.AppendValue(nil, v)
	if err != nil {
		s.tx.fail("%w", err)
		return false
	}
	for _, i := range slices.Backward(s.at.known().edits) {
		if op := &s.tx.edits[i].op; string(op.Data) == string(data) {
			return op.Code == commit.OpAdd
		}
	}
	before, ok := s.tx.have(s.at).(*set)
	return ok && len(before.elements[string(data)]) > 0
}

// Values returns the set's values, sorted by their encoding.
func (s Set) Values() []any {
	elements := make(map[string]bool)
	if before, ok := s.tx.have(s.at).(*set); ok {
		for e := range before.elements {
			elements[e] = true
		}
	}
	for _, op := range s.tx.ops(s.at) {
		if op.Code == commit.OpAdd {
			elements[string(op.Data)] = true
		} else {
			delete(elements, string(op.Data))
		}
	}
	return values(slices.Sorted(maps.Keys(elements)))
}

// String returns the text.
func (t Text) String() string {
	var r rope.Rope
	if before, ok := t.tx.have(t.at).(*text); ok {
		if len(t.at.edits) == 0 {
			return before.rope.String()
		}
		r.Insert(0, before.rope.Append(nil, 0, before.seq.Len()))
	}
	for _, op := range t.tx.ops(t.at) {
		switch op.Code {
		case commit.OpInsert:
			r.Insert(op.Pos, op.Data)
		case commit.OpDelete:
			r.Delete(op.Pos, op.Count)
		}
	}
	return r.String()
}

// Values returns the list's values.
func (l List) Values() []any {
	var all []string
	if before, ok := l.tx.have(l.at).(*list); ok {
		all = before.part(0, before.values.n)
	}
	for _, op := range l.tx.ops(l.at) {
		if op.Code == commit.OpDelete {
			all = slices.Delete(all, op.Pos, op.Pos+op.Count)
			continue
		}
		for i, v := range commit.Values(op.Data) {
			all = slices.Insert(all, op.Pos+i, string(v))
		}
	}
	return values(all)
}
