package crdt

import (
	"cmp"
	"encoding/binary"
	"slices"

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

func newObject(parent *object, n name) *object {
	if n.kind == commit.Register || n.kind == commit.MultiRegister {
		return newRegister(parent, n)
	}
	o := &object{name: n, parent: parent}
	switch n.kind {
	case commit.Map:
		o.content = new(mapping)
	case commit.Text:
		o.content = new(text)
	case commit.List:
		o.content = new(list)
	case commit.Counter, commit.GrowCounter:
		o.content = new(sum)
	case commit.Set:
		o.content = &set{elements: make(map[string][]dot)}
	default:
		panic("crdt: an object of no kind") // ParseOps lets none pass
	}
	return o
}

// newRegister allocates the most frequent object at once, with room for its first value.
func newRegister(parent *object, n name) *object {
	all := new(struct {
		object   object
		register register
		first    [1]dot
	})
	all.register = register{dots: all.first[:0], multi: n.kind == commit.MultiRegister}
	all.object = object{name: n, parent: parent, content: &all.register}
	return &all.object
}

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

// keepsPlace reports whether void operations must reach objects of this kind too, for the logs of texts and lists.
func keepsPlace(k commit.Kind) bool { return k == commit.Text || k == commit.List || k == commit.Map }

// mapping is the content of a Map. It has no state of its own: a child exists while it has any content. So if one
// author edits a child that another removes concurrently, the child survives with that edit alone.
type mapping struct {
	children []*object // in no order
	index    *index    // of the children, or nil if they are few
	alive    int       // the position at which live has last found a child
	weight   int       // of the root: see Overhead
}

func (m *mapping) do(*step, commit.Op) {}

func (m *mapping) clear(s *step) {
	for _, o := range m.children {
		o.clear(s)
	}
}

// sweep drops the children that hold no state.
func (m *mapping) sweep() {
	for at := len(m.children) - 1; at >= 0; at-- {
		o := m.children[at]
		if below, ok := o.content.(*mapping); ok {
			below.sweep()
		}
		if len(o.made) == 0 && o.content.spent() {
			m.forget(at)
		}
	}
}

// forget removes the child at a position, which has no children itself.
func (m *mapping) forget(at int) {
	o := m.children[at]
	o.weigh(-o.weight())
	m.remove(at)
}

func (m *mapping) live() bool {
	for i := range m.children {
		if at := (m.alive + i) % len(m.children); m.children[at].live() {
			m.alive = at
			return true
		}
	}
	return false
}

func (m *mapping) spent() bool { return len(m.children) == 0 }

// child returns the child with this name, and creates it if necessary.
func (m *mapping) child(parent *object, n name) *object {
	o := m.get(n)
	if o == nil {
		o = newObject(parent, n)
		m.add(o)
		o.weigh(o.weight())
	}
	return o
}

// sorted returns the live children, by key and kind.
func (m *mapping) sorted() []*object {
	var list []*object
	for _, o := range m.children {
		if o.live() {
			list = append(list, o)
		}
	}
	slices.SortFunc(list, func(a, b *object) int { return a.name.compare(b.name) })
	return list
}

func (m *mapping) view(h *history) any {
	v := make(map[string]any, len(m.children))
	for _, o := range m.sorted() {
		if _, ok := v[o.name.key]; !ok {
			v[o.name.key] = o.content.view(h)
		}
	}
	return v
}

func (m *mapping) dump(h *history, b []byte) []byte {
	for _, o := range m.sorted() {
		b = append(pack.AppendSized(b, o.name.key), byte(o.name.kind))
		b = dumpDots(h, b, h.first(o.made, h.floor()))
		b = pack.AppendSized(b, o.content.dump(h, nil))
	}
	return b
}

// dumpDots appends dots in an order that does not depend on their arrival. The dots of one commit keep their order,
// which is the same on every replica.
func dumpDots(h *history, b []byte, dots []dot) []byte {
	b = binary.AppendUvarint(b, uint64(len(dots)))
	for _, d := range slices.SortedStableFunc(slices.Values(dots), func(x, y dot) int {
		return h.ids[x.commit].Compare(h.ids[y.commit])
	}) {
		id := h.ids[d.commit]
		b = append(b, id[:]...)
		b = binary.AppendVarint(pack.AppendSized(b, d.value), d.delta)
	}
	return b
}
