package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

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

// first returns the object that readers see under a key, or nil.
func (m *mapping) first(key string) *object {
	for k := commit.Map; k <= lastKind; k++ {
		if o := m.get(name{key, k}); o != nil && o.live() {
			return o
		}
	}
	return nil
}

func (m *mapping) overhead() int { return 0 }

func (m *mapping) liveAfter(tx *Tx, p *path) bool {
	for n := range p.children {
		if tx.holds(p, n) {
			return true
		}
	}
	for i := range m.children {
		if tx.holds(p, m.children[(m.alive+i)%len(m.children)].name) {
			return true
		}
	}
	return false
}

func (m *mapping) addBlobs(found *roots) {
	for _, child := range m.children {
		child.content.addBlobs(found)
	}
}

func (m *mapping) encode(w *writer) { w.mapping(m) }

func (m *mapping) decode(r *restorer, o *object, depth int) { r.mapping(o, depth+1) }

func (m *mapping) foldInto(to *object, h *history) {
	for _, child := range m.sorted() {
		to.content.(*mapping).add(child.fold(to, h))
	}
}

func (m *mapping) fork(to *copying, names []name) {
	for _, child := range m.sorted() {
		if !to.history.isDeleted(child) {
			to.object(append(slices.Clone(names), child.name), child)
		}
	}
}

func (m *mapping) keepOlder(f *rollback, v revision) {
	for _, n := range v.touched.names(v.now, nil) {
		if child := m.get(n); child != nil {
			f.keep(v.then.content.(*mapping).child(v.then, n), child, v.touched.at(n))
		}
	}
}

func (m *mapping) bringBack(loss) {}

func (m *mapping) wasLive(f *rollback, v revision) bool {
	t := v.touched
	for _, n := range t.names(v.now, v.then) {
		if f.live(n, m.get(n), v.then.child(n), t.at(n)) {
			return true
		}
	}
	return !t.cleared && slices.ContainsFunc(m.children, func(o *object) bool { return t.at(o.name) == nil && o.live() })
}

func (m *mapping) revert(r *reverting, tx *Tx, p *path, v revision) {
	r.keys(Keys{tx, p}, v.touched, v.now, v.then)
}

// The children of a map have deltas of their own.
func (m *mapping) describe(*history, *Delta)                         {}
func (m *mapping) track(*history, bool) tracker                      { return untracked{} }
func (m *mapping) recall(*rollback, revision, bool) (tracker, error) { return untracked{}, nil }
