// Package ranked is an immutable sorted map that also finds an entry by its index. A change returns a new map that
// shares most nodes with the old one, so keeping a version is cheap, and so is comparing two.
//
// It is a weight-balanced tree, with the parameters of Hirai and Yamamoto ("Balancing weight-balanced trees", 2011).
//
// Invariant: the height is logarithmic for any order of keys.
package ranked

import "iter"

// Key is an ordered key.
type Key[K any] interface{ Compare(K) int }

// Map is a sorted map. The zero value is empty.
type Map[K Key[K], V any] struct{ root *node[K, V] }

type node[K Key[K], V any] struct {
	key         K
	value       V
	left, right *node[K, V]
	size        int
}

func (n *node[K, V]) len() int {
	if n == nil {
		return 0
	}
	return n.size
}

// Len returns the number of entries.
func (m Map[K, V]) Len() int { return m.root.len() }

// Get returns the value of a key.
func (m Map[K, V]) Get(key K) (v V, ok bool) {
	for n := m.root; n != nil; {
		switch c := key.Compare(n.key); {
		case c < 0:
			n = n.left
		case c > 0:
			n = n.right
		default:
			return n.value, true
		}
	}
	return v, false
}

// Rank returns the number of keys before key.
func (m Map[K, V]) Rank(key K) (i int) {
	for n := m.root; n != nil; {
		if key.Compare(n.key) <= 0 {
			n = n.left
		} else {
			i, n = i+n.left.len()+1, n.right
		}
	}
	return i
}

// At returns the entry at an index, which must be in range.
func (m Map[K, V]) At(i int) (K, V) {
	for n := m.root; ; {
		switch before := n.left.len(); {
		case i < before:
			n = n.left
		case i > before:
			i, n = i-before-1, n.right
		default:
			return n.key, n.value
		}
	}
}

// From yields the entries from an index on, in order.
func (m Map[K, V]) From(i int) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.root.from(i, yield) }
}

func (n *node[K, V]) from(i int, yield func(K, V) bool) bool {
	if n == nil {
		return true
	}
	before := n.left.len()
	if i < before && !n.left.from(i, yield) {
		return false
	}
	if i <= before && !yield(n.key, n.value) {
		return false
	}
	return n.right.from(i-before-1, yield)
}

// Put returns the map with a key set.
func (m Map[K, V]) Put(key K, value V) Map[K, V] { return Map[K, V]{m.root.put(key, value)} }

func (n *node[K, V]) put(key K, value V) *node[K, V] {
	if n == nil {
		return &node[K, V]{key: key, value: value, size: 1}
	}
	switch c := key.Compare(n.key); {
	case c < 0:
		return n.balanced(n.left.put(key, value), n.right)
	case c > 0:
		return n.balanced(n.left, n.right.put(key, value))
	}
	return &node[K, V]{key, value, n.left, n.right, n.size}
}

// Delete returns the map without a key.
func (m Map[K, V]) Delete(key K) Map[K, V] {
	if _, ok := m.Get(key); !ok {
		return m
	}
	return Map[K, V]{m.root.delete(key)}
}

func (n *node[K, V]) delete(key K) *node[K, V] {
	switch c := key.Compare(n.key); {
	case c < 0:
		return n.balanced(n.left.delete(key), n.right)
	case c > 0:
		return n.balanced(n.left, n.right.delete(key))
	case n.right == nil:
		return n.left
	}
	next := n.right
	for next.left != nil {
		next = next.left
	}
	return next.balanced(n.left, n.right.delete(next.key))
}

// Sorted returns the map of n entries, which entry must return by ascending key. It takes linear time.
func Sorted[K Key[K], V any](n int, entry func(i int) (K, V)) Map[K, V] {
	var build func(from, to int) *node[K, V]
	build = func(from, to int) *node[K, V] {
		if from == to {
			return nil
		}
		mid := (from + to) / 2
		key, value := entry(mid)
		return &node[K, V]{key, value, build(from, mid), build(mid+1, to), to - from}
	}
	return Map[K, V]{build(0, n)}
}

// A subtree weighs at most heavy times its sibling. A rotation is single if the inner grandchild weighs less than
// lopsided times the outer one. No other pair of integers keeps the balance.
const heavy, lopsided = 3, 2

func (n *node[K, V]) weight() int { return n.len() + 1 }

// over returns a node with the entry of n and other subtrees.
func (n *node[K, V]) over(left, right *node[K, V]) *node[K, V] {
	return &node[K, V]{n.key, n.value, left, right, left.len() + 1 + right.len()}
}

// balanced is over for subtrees that were in balance before one insertion or deletion.
func (n *node[K, V]) balanced(left, right *node[K, V]) *node[K, V] {
	switch {
	case right.weight() > heavy*left.weight():
		inner := right.left
		if inner.weight() < lopsided*right.right.weight() {
			return right.over(n.over(left, inner), right.right)
		}
		return inner.over(n.over(left, inner.left), right.over(inner.right, right.right))
	case left.weight() > heavy*right.weight():
		inner := left.right
		if inner.weight() < lopsided*left.left.weight() {
			return left.over(left.left, n.over(inner, right))
		}
		return inner.over(left.over(left.left, inner.left), n.over(inner.right, right))
	}
	return n.over(left, right)
}
