package docvalue

import (
	"iter"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// Two versions of an app that create one value concurrently may choose different layouts. Readers then see the members
// of both, and each member is edited where it is stored.

// unite gives a new map its union, if it has the items of both a list and a tree. old is the map that it was made from.
func (n *Node) unite(old *Node) {
	list, tree := name{tagList, commit.Map}, name{tagTree, commit.Map}
	if n.child(tree) == nil || n.child(list) == nil {
		return
	}

	// Start from the old union if there is one, so that only the changed items are visited.
	before := &Node{kind: commit.Map, index: &index{of: List}}
	if old != nil && old.union != nil {
		before = old.union
	} else {
		old = nil
	}

	n.union = &Node{kind: commit.Map, children: before.children}
	var changed []string
	for _, at := range []name{list, tree} {
		for d := range ranked.Diff(old.child(at).below(), n.child(at).below()) {
			id := d.Key.key
			n.union = n.union.put(id, n.child(name{n.home(id), commit.Map}).child(name{id, commit.Map}))
			changed = append(changed, id)
		}
	}
	n.union.index = before.index.update(before, n.union, changed...)
}

// home returns the key of the map that has an item of a collection, or will get it.
func (n *Node) home(id string) string {
	isIn := func(key string) bool { return n.child(name{key, commit.Map}).register(id, liveKey) != nil }
	switch {
	case n.union == nil:
		return "$" + string(n.items().index.of)
	case isIn(tagList) && !isIn(tagTree):
		return tagList
	}
	return tagTree
}

// withUnited is withItems for a list and a tree.
func (n *Node) withUnited(items *Node, changed []string) *Node {
	store := func(key, id string, item *Node) {
		old := n.child(name{key, commit.Map})
		next := old.put(id, item)
		next.index = old.index.update(old, next, id)
		n = n.put(key, next)
	}
	for _, id := range changed {
		item := items.child(name{id, commit.Map})
		store(n.home(id), id, item)
		if item == nil && n.home(id) == tagList {
			store(tagList, id, nil) // both had it
		}
	}
	return n
}

// isPlain reports whether a collection of type Map has a member directly under a key, as an object would, and no live
// item with that ID hides it.
func (n *Node) isPlain(key string) bool {
	items := n.items()
	if items == nil || items.index.of != Map || n.first(key) == nil || items.index.place(key) != nil {
		return false
	}
	isLayout := collectionType(key) != Absent || key == arrayKey || strings.HasPrefix(key, ReservedPrefix)
	return !isLayout && !n.isStart(key)
}

// plainKeys returns the keys for which isPlain holds, in order.
func (n *Node) plainKeys() (keys []string) {
	if n.below().Len() < 2 {
		return nil
	}
	for at := range n.children.From(0) {
		if n.isPlain(at.key) {
			keys = append(keys, at.key)
		}
	}
	return slices.Compact(keys)
}

// ids yields the IDs of a collection in order.
func (n *Node) ids() iter.Seq[string] {
	ids, plain := n.items().index.below(""), n.plainKeys()
	if len(plain) == 0 {
		return ids
	}
	all := slices.AppendSeq(plain, ids)
	slices.Sort(all)
	return slices.Values(all)
}
