package crdt

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// writeSet records the parts of an object and its descendants that some commits have touched.
type writeSet struct {
	edited   bool // an operation has targeted the object itself
	cleared  bool // one has cleared it with its descendants
	made     bool // one made it stay while it is empty, or ended that
	hidden   bool // an undo has left it out, so none of it was copied: see addHidden
	elements map[string]bool
	below    map[name]*writeSet
}

// add adds the objects and elements that a commit touches.
func (t *writeSet) add(ops *commit.Ops) {
	list := make([]*writeSet, len(ops.Objects))
	for i, o := range ops.Objects {
		parent := t
		if o.Parent >= 0 {
			parent = list[o.Parent]
		}
		list[i] = parent.reach([]name{{o.Key, o.Kind}})
	}
	for op := range ops.All() {
		if op.Object < 0 {
			continue
		}
		o := list[op.Object]
		o.edited = true
		o.cleared = o.cleared || op.Code == commit.OpClear
		o.made = o.made || o.cleared || op.Code == commit.OpMake
		if len(op.Data) > 0 && (op.Code == commit.OpAdd || op.Code == commit.OpRemove) { // a counter's has no data
			if o.elements == nil {
				o.elements = make(map[string]bool)
			}
			o.elements[string(op.Data)] = true
		}
	}
}

// at returns the entry of a child, or nil if it is untouched.
func (t *writeSet) at(n name) *writeSet {
	if t.cleared {
		return &writeSet{edited: true, cleared: true, made: true, hidden: t.hidden}
	}
	return t.below[n]
}

// find returns the entry of an object, or nil if it is untouched.
func (t *writeSet) find(o *object) *writeSet {
	if o.parent == nil {
		return t
	}
	t = t.find(o.parent)
	if t != nil {
		t = t.at(o.name)
	}
	return t
}

// covers reports whether the object at a path is touched.
func (t *writeSet) covers(path []name) bool {
	for _, n := range path {
		t = t.at(n)
		if t == nil {
			return false
		}
	}
	return true
}

// reach returns the entry of the object at a path, which it adds if necessary.
func (t *writeSet) reach(path []name) *writeSet {
	for _, n := range path {
		if t.below == nil {
			t.below = make(map[name]*writeSet)
		}
		if t.below[n] == nil {
			t.below[n] = new(writeSet)
		}
		t = t.below[n]
	}
	return t
}

// names returns the touched children in order. For a cleared map these are the children of its two states a and b.
func (t *writeSet) names(a, b *object) []name {
	all := maps.Clone(t.below)
	if t.cleared {
		all = make(map[name]*writeSet)
		for _, o := range []*object{a, b} {
			if o != nil {
				for _, child := range o.content.(*mapping).children {
					all[child.name] = nil
				}
			}
		}
	}
	return slices.SortedFunc(maps.Keys(all), name.compare)
}

// has reports whether an element of a set is touched.
func (t *writeSet) has(element string) bool { return t.cleared || t.elements[element] }

// onlyOrdered reports whether only the elements of texts and lists are touched.
func (t *writeSet) onlyOrdered() bool {
	for n, o := range t.below {
		editedUnordered := o.edited && !n.ordered()
		if o.made || editedUnordered || !o.onlyOrdered() {
			return false
		}
	}
	return true
}

// load adds the operations of commits, by their numbers.
func (t *writeSet) load(from *source, commits ...int) error {
	for _, n := range commits {
		_, ops, err := from.commit(from.doc.history.ids[n])
		if err != nil {
			return err
		}
		t.add(ops)
	}
	return nil
}
