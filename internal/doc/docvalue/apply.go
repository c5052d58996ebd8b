package docvalue

import (
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// Apply returns the root of a document after deltas, which must come from that document, in the order of
// [crdt.Doc.Deltas]. A nil root is an empty document. The time is in proportion to the deltas.
func Apply(root *Node, deltas []crdt.Delta) *Node {
	if root != nil && len(deltas) == 0 {
		return root
	}
	return root.apply(Absent, deltas, 0)
}

// Before returns the node that a delta changes, given the root that it applies to.
func (n *Node) Before(d crdt.Delta) *Node {
	for _, key := range d.Path[:len(d.Path)-1] {
		n = n.child(name{key, commit.Map})
	}
	return n.child(name{d.Path[len(d.Path)-1], d.Kind})
}

// apply applies the deltas below a map at this depth. of is the type of the collection whose items it holds, or Absent.
func (n *Node) apply(of Type, deltas []crdt.Delta, depth int) *Node {
	// The deltas of one key are adjacent, and give its new children.
	var changes []ranked.Difference[name, *Node]
	if of != Absent {
		changes = slices.Grow(changes, len(deltas)) // a loaded item is one delta, as a rule
	}
	for len(deltas) > 0 {
		key, end := deltas[0].Path[depth], 1
		for end < len(deltas) && deltas[end].Path[depth] == key {
			end++
		}
		changes, deltas = n.applyKey(of, changes, key, deltas[:end], depth), deltas[end:]
	}
	return n.withChanges(of, changes)
}

// withChanges returns a map with other children, which are sorted.
func (n *Node) withChanges(of Type, changes []ranked.Difference[name, *Node]) *Node {
	// An empty map is built in one pass, since the changes are sorted. Any other shares its unchanged children.
	m := &Node{kind: commit.Map, children: n.below()}
	if m.children.Len() == 0 {
		changes = slices.DeleteFunc(changes, func(c ranked.Difference[name, *Node]) bool { return c.New == nil })
		m.children = ranked.Sorted(len(changes), func(i int) (name, *Node) { return changes[i].Key, changes[i].New })
	} else {
		for _, c := range changes {
			if c.New == nil {
				m.children = m.children.Delete(c.Key)
			} else {
				m.children = m.children.Put(c.Key, c.New)
			}
		}
	}

	// Update the derived state: the order of a collection's items, or the union of a list and a tree.
	if of != Absent {
		old := &index{of: of}
		if n != nil {
			old = n.index
		}
		m.index = old.updateBy(n, m, changes)
	} else {
		m.unite(n)
	}
	return m
}

// applyKey appends the new children under one key, by kind. The key's own deltas precede those below it.
func (n *Node) applyKey(of Type, changes []ranked.Difference[name, *Node], key string, deltas []crdt.Delta, depth int) []ranked.Difference[name, *Node] {
	if isMarksKey(key) {
		return changes
	}

	end := 0
	for end < len(deltas) && len(deltas[end].Path) == depth+1 {
		end++
	}
	own, below := deltas[:end], deltas[end:]

	// The map under the key. Its own delta, if it has one, comes first and says whether it still exists.
	isMap := len(own) > 0 && own[0].Kind == commit.Map
	if at := (name{key, commit.Map}); isMap || len(below) > 0 {
		var m *Node
		old := n.child(at)
		exists := old != nil
		if isMap {
			exists = own[0].Change != crdt.Removed
		}
		if content, ok := deltas[0].New.(crdt.Packed); ok && isMap {
			m = newPacked(of, key, content)
		} else if exists {
			m = old.apply(collectionType(key), below, depth+1)
		}
		changes = append(changes, ranked.Difference[name, *Node]{Key: at, New: m})
	}

	// The other kinds under the key.
	for _, d := range own {
		if at := (name{key, d.Kind}); d.Kind != commit.Map {
			changes = append(changes, ranked.Difference[name, *Node]{Key: at, New: n.child(at).applyLeaf(d)})
		}
	}
	return changes
}

// applyLeaf returns a value other than a map after its delta, or nil if that removes it.
func (n *Node) applyLeaf(d crdt.Delta) *Node {
	if d.Change == crdt.Removed {
		return nil
	}

	leaf := &Node{kind: d.Kind, value: d.New}
	switch d.Kind {
	case commit.Text:
		r := n.rope()
		for _, s := range d.Splices {
			r, _ = r.splice(s.Pos, s.Pos+utf8.RuneCountInString(s.Old), s.New)
		}
		leaf.value = r
		leaf.lineage = n.succeededBy(d.Splices)
		leaf.marks = new(d.Marks)
	case commit.List:
		values := slices.Clone(n.Values())
		for _, s := range d.Splices {
			values = slices.Replace(values, s.Pos, s.Pos+len(s.OldValues), s.NewValues...)
		}
		leaf.value = values
		leaf.lineage = n.succeededBy(d.Splices)
	case commit.Set:
		// A set reads as an array that is sorted by the encoding of its values.
		set := make(map[string]any)
		for _, v := range slices.Concat(n.Values(), d.Added) {
			set[encodeScalar(v)] = v
		}
		for _, v := range d.Gone {
			delete(set, encodeScalar(v))
		}
		values := make([]any, 0, len(set))
		for _, key := range slices.Sorted(maps.Keys(set)) {
			values = append(values, set[key])
		}
		leaf.value = values
	}
	return leaf
}

// succeededBy returns the lineage of the next version of a text or list.
func (n *Node) succeededBy(splices []crdt.Splice) *lineage {
	l := &lineage{self: new(byte)}
	if n != nil {
		l.from = n.lineage.self
		for _, s := range splices {
			l.latest = &spliceLink{Splice: s, previous: l.latest}
		}
	}
	return l
}
