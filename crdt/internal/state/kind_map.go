package state

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Map is the content of a Map. It has no state of its own: a child exists while it has any content. So if one
// author edits a child that another removes concurrently, the child survives with that edit alone.
type Map struct {
	children []*Object  // in no order
	packed   *packedMap // takes their place until they are needed, or nil
	index    *index     // of the children, or nil if they are few
	alive    int        // the position at which Live has last found a child
	weight   int        // of the root: see Overhead
}

// newMap allocates the object and its content at once.
func newMap(parent *Object, n Name) *Object {
	all := new(struct {
		object  Object
		content Map
	})
	all.object = Object{Name: n, Parent: parent, Content: &all.content}
	return &all.object
}

// All returns the children, live or not, in no order. The caller must not change the slice.
func (m *Map) All() []*Object {
	m.unpack()
	return m.children
}

func (m *Map) do(*Step, commit.Op) {}

func (m *Map) clear(s *Step) {
	for _, o := range m.All() {
		o.clear(s)
	}
}

// sweep drops the children that hold no state.
func (m *Map) sweep() {
	for at := len(m.children) - 1; at >= 0; at-- {
		o := m.children[at]
		if below, ok := o.Content.(*Map); ok {
			below.sweep()
		}
		if len(o.Made) == 0 && o.Content.Spent() {
			m.forget(at)
		}
	}
}

// forget removes the child at a position, which has no children itself.
func (m *Map) forget(at int) {
	o := m.children[at]
	o.weigh(-o.weight())
	m.remove(at)
}

func (m *Map) Live() bool {
	if m.packed != nil {
		return true
	}
	for i := range m.children {
		if at := (m.alive + i) % len(m.children); m.children[at].Live() {
			m.alive = at
			return true
		}
	}
	return false
}

func (m *Map) Spent() bool { return m.packed == nil && len(m.children) == 0 }

// child returns the child with this name, and creates it if necessary.
func (m *Map) child(parent *Object, n Name) *Object {
	o := m.Get(n)
	if o == nil {
		o = NewObject(parent, n)
		m.add(o)
		o.weigh(o.weight())
	}
	return o
}

// Sorted returns the live children, by key and kind.
func (m *Map) Sorted() []*Object {
	list := make([]*Object, 0, len(m.All()))
	for _, o := range m.children {
		if o.Live() {
			list = append(list, o)
		}
	}
	sortByName(list)
	return list
}

// sortByName is fast for the children of a restored map, which are sorted but for the few that were added since.
func sortByName(list []*Object) {
	compare := func(a, b *Object) int { return a.Name.Compare(b.Name) }
	sorted := 1
	for sorted < len(list) && compare(list[sorted-1], list[sorted]) < 0 {
		sorted++
	}
	if len(list) < largeMin || sorted < len(list)/2 {
		slices.SortFunc(list, compare)
		return
	}

	added := slices.SortedFunc(slices.Values(list[sorted:]), compare)
	for i, o := range slices.Backward(added) {
		at, _ := slices.BinarySearchFunc(list[:sorted], o, compare)
		copy(list[at+i+1:], list[at:sorted])
		list[at+i], sorted = o, at
	}
}

func (m *Map) View(h *history.History) any {
	v := make(map[string]any, len(m.children))
	for _, o := range m.Sorted() {
		if _, ok := v[o.Name.Key]; !ok {
			v[o.Name.Key] = o.peeked().Content.View(h)
		}
	}
	return v
}

func (m *Map) dump(h *history.History, floor int, b []byte) []byte {
	for _, o := range m.Sorted() {
		b = append(pack.AppendSized(b, o.Name.Key), byte(o.Name.Kind))
		b = dumpDots(h, b, mergeUntil(o.Made, floor))
		b = pack.AppendSized(b, o.Content.dump(h, floor, nil))
	}
	return b
}

// first returns the object that readers see under a key, or nil.
func (m *Map) first(key string) *Object {
	for k := commit.Map; k <= LastKind; k++ {
		if o := m.Get(Name{key, k}); o != nil && o.Live() {
			return o
		}
	}
	return nil
}

func (m *Map) overhead() int { return 0 }

// HasChild reports whether f accepts the name of any child, live or not. It begins with one that is likely to be live.
func (m *Map) HasChild(f func(Name) bool) bool {
	for i := range m.All() {
		if f(m.children[(m.alive+i)%len(m.children)].Name) {
			return true
		}
	}
	return false
}

func (m *Map) addBlobs(found *Roots) {
	for _, child := range m.All() {
		child.peeked().Content.addBlobs(found)
	}
}

func (m *Map) encode(w *writer) { w.mapping(m) }

func (m *Map) decode(r *restorer, o *Object, depth int) {
	if !r.packed(o, depth+1) {
		r.mapping(o, depth+1)
	}
}

func (m *Map) foldInto(to *Object, h *history.History) {
	for _, child := range m.Sorted() {
		to.Content.(*Map).add(child.peeked().fold(to, h))
	}
}

func (m *Map) keepOlder(f *Rollback, v Revision) {
	for _, n := range v.Touched.Names(v.Now, nil) {
		if child := m.Get(n); child != nil {
			f.keep(v.Then.Content.(*Map).child(v.Then, n), child, v.Touched.At(n))
		}
	}
}

func (m *Map) bringBack(loss) {}

func (m *Map) wasLive(f *Rollback, v Revision) bool {
	t := v.Touched
	for _, n := range t.Names(v.Now, v.Then) {
		if f.Live(n, m.Get(n), v.Then.Child(n), t.At(n)) {
			return true
		}
	}
	return !t.Cleared && slices.ContainsFunc(m.All(), func(o *Object) bool { return t.At(o.Name) == nil && o.Live() })
}

// The children of a map have deltas of their own.
func (m *Map) describe(*history.History, *Delta) {}

func (m *Map) track(*history.History, bool) tracker { return untracked{} }

func (m *Map) recall(*Rollback, Revision, bool) (tracker, error) { return untracked{}, nil }
