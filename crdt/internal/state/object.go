package state

import (
	"cmp"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Object is the document's root map, or an object in it.
type Object struct {
	Name    Name
	Parent  *Object
	Made    []Dot // of the OpMake operations, which keep it visible while it is empty
	Content Content
}

// Name identifies an object in its map. Objects of different kinds under one key are separate, and readers see the
// first kind that is live.
type Name struct {
	Key  string
	Kind commit.Kind
}

// Compare orders names by key and kind.
func (n Name) Compare(m Name) int {
	return cmp.Or(strings.Compare(n.Key, m.Key), cmp.Compare(n.Kind, m.Kind))
}

// NewRoot returns the root of an empty document.
func NewRoot() *Object { return NewObject(nil, Name{Kind: commit.Map}) }

// Path returns the keys that lead to the object.
func (o *Object) Path() []string {
	if o.Parent == nil {
		return nil
	}
	return append(o.Parent.Path(), o.Name.Key)
}

// Names returns the names that lead to the object.
func (o *Object) Names() []Name {
	if o.Parent == nil {
		return nil
	}
	return append(o.Parent.Names(), o.Name)
}

// key appends an encoding of the object's path that is unique in the document.
func (o *Object) key(b []byte) []byte {
	if o.Parent == nil {
		return b
	}
	return append(pack.AppendSized(o.Parent.key(b), o.Name.Key), byte(o.Name.Kind))
}

// PathKey identifies an object. Trails store it.
func PathKey(path []Name) string {
	var key []byte
	for _, n := range path {
		key = append(append(key, n.Key...), 0xff, byte(n.Kind)) // keys are UTF-8
	}
	return string(key)
}

// NamesOf returns the names that lead to an object of a commit.
func NamesOf(objects []commit.Object, i int) []Name {
	if i < 0 {
		return nil
	}
	o := objects[i]
	return append(NamesOf(objects, o.Parent), Name{o.Key, o.Kind})
}

// Child returns a map's child with this name, or nil. The map may be nil.
func (o *Object) Child(n Name) *Object {
	if o == nil {
		return nil
	}
	return o.Content.(*Map).Get(n)
}

// Reach returns a map's child with this name, and creates it if necessary.
func (o *Object) Reach(n Name) *Object { return o.Content.(*Map).child(o, n) }

// Children returns the live children of a map, by key and kind.
func (o *Object) Children() []*Object { return o.Content.(*Map).Sorted() }

// Descend returns the object at a path below a map, or nil.
func (o *Object) Descend(path []Name) *Object {
	for _, n := range path {
		o = o.Child(n)
	}
	return o
}

// Walk visits the object and all below it, each map before its children.
func (o *Object) Walk(visit func(*Object)) {
	visit(o)
	if m, ok := o.Content.(*Map); ok {
		for _, child := range m.All() {
			child.Walk(visit)
		}
	}
}

// Live reports whether readers see the object.
func (o *Object) Live() bool { return len(o.Made) > 0 || o.Content.Live() }

// IsThere is Live for an object that may be nil.
func (o *Object) IsThere() bool { return o != nil && o.Live() }

// do applies an operation.
func (o *Object) do(s *Step, op commit.Op) {
	if s.void && !keepsPlace(o.Name.Kind) {
		return
	}
	switch op.Code {
	case commit.OpMake:
		if !s.void {
			s.at = spot{object: o, made: true}
			o.Made = append(s.unseenDots(o.Made), Dot{Commit: s.commit})
		}
	case commit.OpClear:
		o.clear(s)
	default:
		s.at = spot{object: o}
		before := o.weight()
		o.Content.do(s, op)
		o.weigh(o.weight() - before)
	}
}

func (o *Object) clear(s *Step) {
	if s.void && !keepsPlace(o.Name.Kind) {
		return
	}
	if !s.void {
		s.at = spot{object: o, made: true}
		o.Made = s.unseenDots(o.Made)
	}
	s.at = spot{object: o}
	before := o.weight()
	o.Content.clear(s)
	o.weigh(o.weight() - before)
}

// prune drops the object, and then its enclosing maps, as long as they hold no state.
func (o *Object) prune() {
	for o.Parent != nil && len(o.Made) == 0 && o.Content.Spent() {
		m := o.Parent.Content.(*Map)
		if at := m.position(o.Name); at >= 0 {
			m.forget(at)
		}
		o = o.Parent
	}
}

// orEmpty returns the object, or an empty stand-in with this name if it is nil.
func (o *Object) orEmpty(n Name) *Object {
	if o == nil {
		return NewObject(nil, n)
	}
	return o
}
