package crdt

import (
	"cmp"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// object is the document's root map, or an object in it.
type object struct {
	name    name
	parent  *object
	made    []dot // of the OpMake operations, which keep it visible while it is empty
	content content
}

// name identifies an object in its map. Objects of different kinds under one key are separate, and readers see the
// first kind that is live.
type name struct {
	key  string
	kind commit.Kind
}

func (n name) compare(m name) int {
	return cmp.Or(cmp.Compare(n.key, m.key), cmp.Compare(n.kind, m.kind))
}

func newRoot() *object { return newObject(nil, name{kind: commit.Map}) }

// path returns the keys that lead to the object.
func (o *object) path() []string {
	if o.parent == nil {
		return nil
	}
	return append(o.parent.path(), o.name.key)
}

// key appends an encoding of the object's path that is unique in the document.
func (o *object) key(b []byte) []byte {
	if o.parent == nil {
		return b
	}
	return append(pack.AppendSized(o.parent.key(b), o.name.key), byte(o.name.kind))
}

// walk visits the object and all below it, each map before its children.
func (o *object) walk(visit func(*object)) {
	visit(o)
	if m, ok := o.content.(*mapping); ok {
		for _, child := range m.children {
			child.walk(visit)
		}
	}
}

func (o *object) live() bool { return len(o.made) > 0 || o.content.live() }

// do applies an operation.
func (o *object) do(s *step, op commit.Op) {
	if s.void && !keepsPlace(o.name.kind) {
		return
	}
	switch op.Code {
	case commit.OpMake:
		if !s.void {
			s.at = spot{object: o, made: true}
			o.made = append(s.unseenDots(o.made), dot{commit: s.commit})
		}
	case commit.OpClear:
		o.clear(s)
	default:
		s.at = spot{object: o}
		before := o.weight()
		o.content.do(s, op)
		o.weigh(o.weight() - before)
	}
}

func (o *object) clear(s *step) {
	if s.void && !keepsPlace(o.name.kind) {
		return
	}
	if !s.void {
		s.at = spot{object: o, made: true}
		o.made = s.unseenDots(o.made)
	}
	s.at = spot{object: o}
	before := o.weight()
	o.content.clear(s)
	o.weigh(o.weight() - before)
}

// prune drops the object, and then its enclosing maps, as long as they hold no state.
func (o *object) prune() {
	for o.parent != nil && len(o.made) == 0 && o.content.spent() {
		m := o.parent.content.(*mapping)
		if at := m.position(o.name); at >= 0 {
			m.forget(at)
		}
		o = o.parent
	}
}

// orEmpty returns the object, or an empty stand-in with this name if it is nil.
func (o *object) orEmpty(n name) *object {
	if o == nil {
		return newObject(nil, n)
	}
	return o
}
