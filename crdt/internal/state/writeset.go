package state

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// WriteSet records the parts of an object and its descendants that some commits have touched.
type WriteSet struct {
	Edited   bool // an operation has targeted the object itself
	Cleared  bool // one has cleared it with its descendants
	Made     bool // one made it stay while it is empty, or ended that
	Hidden   bool // the present holds no copy of its earlier content, so Rollback.Align does not apply
	elements map[string]bool
	Below    map[Name]*WriteSet
}

// add adds the objects and elements that a commit touches.
func (t *WriteSet) add(ops *commit.Ops) {
	list := make([]*WriteSet, len(ops.Objects))
	for i, o := range ops.Objects {
		parent := t
		if o.Parent >= 0 {
			parent = list[o.Parent]
		}
		list[i] = parent.Reach([]Name{{o.Key, o.Kind}})
	}
	for op := range ops.All() {
		if op.Object < 0 {
			continue
		}
		o := list[op.Object]
		o.Edited = true
		o.Cleared = o.Cleared || op.Code == commit.OpClear
		o.Made = o.Made || o.Cleared || op.Code == commit.OpMake
		if len(op.Data) > 0 && (op.Code == commit.OpAdd || op.Code == commit.OpRemove) { // a counter's has no data
			if o.elements == nil {
				o.elements = make(map[string]bool)
			}
			o.elements[string(op.Data)] = true
		}
	}
}

// At returns the entry of a child, or nil if it is untouched.
func (t *WriteSet) At(n Name) *WriteSet {
	if t.Cleared {
		return &WriteSet{Edited: true, Cleared: true, Made: true, Hidden: t.Hidden}
	}
	return t.Below[n]
}

// Find returns the entry of an object, or nil if it is untouched.
func (t *WriteSet) Find(o *Object) *WriteSet {
	if o.Parent == nil {
		return t
	}
	t = t.Find(o.Parent)
	if t != nil {
		t = t.At(o.Name)
	}
	return t
}

// Covers reports whether the object at a path is touched.
func (t *WriteSet) Covers(path []Name) bool {
	for _, n := range path {
		t = t.At(n)
		if t == nil {
			return false
		}
	}
	return true
}

// Reach returns the entry of the object at a path, which it adds if necessary.
func (t *WriteSet) Reach(path []Name) *WriteSet {
	for _, n := range path {
		if t.Below == nil {
			t.Below = make(map[Name]*WriteSet)
		}
		if t.Below[n] == nil {
			t.Below[n] = new(WriteSet)
		}
		t = t.Below[n]
	}
	return t
}

// Unite adds what another entry says of its object, which is no map.
func (t *WriteSet) Unite(o *WriteSet) {
	t.Edited = t.Edited || o.Edited
	t.Cleared = t.Cleared || o.Cleared
	if t.elements == nil {
		t.elements = make(map[string]bool)
	}
	maps.Copy(t.elements, o.elements)
}

// Names returns the touched children in order. For a cleared map these are the children of its two states a and b.
func (t *WriteSet) Names(a, b *Object) []Name {
	all := maps.Clone(t.Below)
	if t.Cleared {
		all = make(map[Name]*WriteSet)
		for _, o := range []*Object{a, b} {
			if o != nil {
				for _, child := range o.Content.(*Map).All() {
					all[child.Name] = nil
				}
			}
		}
	}
	return slices.SortedFunc(maps.Keys(all), Name.Compare)
}

// has reports whether an element of a set is touched.
func (t *WriteSet) has(element string) bool { return t.Cleared || t.elements[element] }

// OnlyOrdered reports whether only the elements of texts and lists are touched.
func (t *WriteSet) OnlyOrdered() bool {
	for n, o := range t.Below {
		editedUnordered := o.Edited && !n.Ordered()
		if o.Made || editedUnordered || !o.OnlyOrdered() {
			return false
		}
	}
	return true
}

// Load adds the operations of commits, by their numbers.
func (t *WriteSet) Load(from Commits, commits ...int) error {
	for _, n := range commits {
		ops, err := from.Ops(n)
		if err != nil {
			return err
		}
		t.add(ops)
	}
	return nil
}
