package docvalue

import (
	"iter"
	"sync/atomic"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// A packedItem is the value of an item's map whose children become nodes only when they are needed. An app that opens
// a long list uses few of its items, and nodes take seven times the memory.
type packedItem struct {
	content crdt.Packed
	nodes   atomic.Pointer[Node] // set once, so that edited copies share the children with their base
}

// newPacked returns the map under a key of another map. of is that of Node.apply for the other map.
func newPacked(of Type, key string, content crdt.Packed) *Node {
	if own := collectionType(key); of == Absent || own != Absent {
		return unpack(own, content)
	}
	return &Node{kind: commit.Map, value: &packedItem{content: content}}
}

// unpack is Node.apply for the content of a new map.
func unpack(of Type, content crdt.Packed) *Node {
	changes := make([]ranked.Difference[name, *Node], 0, 8)
	for key, v := range content.All() {
		if isMarksKey(key) {
			continue
		}
		var child *Node
		if below, ok := v.(crdt.Packed); ok {
			child = unpack(collectionType(key), below)
		} else {
			child = &Node{kind: commit.Register, value: v}
		}
		changes = append(changes, ranked.Difference[name, *Node]{Key: name{key, child.kind}, New: child})
	}
	return (*Node)(nil).withChanges(of, changes)
}

// packed returns nil unless the node is an item that is still packed.
func (n *Node) packed() *packedItem {
	if n == nil {
		return nil
	}
	if p, ok := n.value.(*packedItem); ok && p.nodes.Load() == nil {
		return p
	}
	return nil
}

// opened returns the node that holds the children. That is n itself unless it was packed.
func (n *Node) opened() *Node {
	if n == nil {
		return nil
	}
	p, ok := n.value.(*packedItem)
	if !ok {
		return n
	}
	if p.nodes.Load() == nil {
		p.nodes.CompareAndSwap(nil, unpack(Absent, p.content))
	}
	return p.nodes.Load()
}

// peeked is like opened, but leaves a packed item as it is.
func (n *Node) peeked() *Node {
	if p := n.packed(); p != nil {
		return unpack(Absent, p.content)
	}
	return n.opened()
}

// Peek is Get for a value that is only read. Its result may be a new copy at each call, so that reading all items of a
// collection leaves no memory behind.
func (n *Node) Peek(key string) *Node { return n.counted(key, n.storedBy((*Node).peeked, key)) }

// PeekAll is All for values that are only read: see Peek.
func (n *Node) PeekAll() iter.Seq2[string, *Node] { return n.allBy(n.Peek) }

// field returns the value of an item's register, without unpacking the item.
func (n *Node) field(key string) (v any, ok bool) {
	if p := n.packed(); p != nil {
		return p.content.Register(key)
	}
	register := n.child(name{key, commit.Register})
	return register.Scalar(), register != nil
}
