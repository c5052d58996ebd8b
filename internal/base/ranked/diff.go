package ranked

import "iter"

// Difference is a key whose value differs between two maps. A missing value is the zero V.
type Difference[K, V any] struct {
	Key      K
	Old, New V
}

// Diff yields the differences between two maps, by ascending key. It skips the subtrees that they share, so for two
// versions of one map it takes time in proportion to the changes.
func Diff[K Key[K], V comparable](old, new Map[K, V]) iter.Seq[Difference[K, V]] {
	return func(yield func(Difference[K, V]) bool) {
		var a, b cursor[K, V]
		a.push(old.root)
		b.push(new.root)
		for len(a)+len(b) > 0 {
			// Open the larger subtree first, since the smaller one may be a shared part of it. Entries are compared
			// only when neither side has a subtree on top.
			switch x, y := a.subtree(), b.subtree(); {
			case x != nil && x == y:
				a.pop()
				b.pop()
			case x != nil && x.size >= y.len():
				a.open()
			case y != nil:
				b.open()
			default:
				if d, differs := next(&a, &b); differs && !yield(d) {
					return
				}
			}
		}
	}
}

// next takes the lowest key from two cursors, neither of which is at a subtree.
func next[K Key[K], V comparable](a, b *cursor[K, V]) (d Difference[K, V], differs bool) {
	// If one cursor is empty, the key comes from the other.
	order := len(*b) - len(*a)
	if len(*a) > 0 && len(*b) > 0 {
		order = a.top().key.Compare(b.top().key)
	}
	if order <= 0 {
		n := a.pop()
		d.Key, d.Old = n.key, n.value
	}
	if order >= 0 {
		n := b.pop()
		d.Key, d.New = n.key, n.value
	}
	return d, order != 0 || d.Old != d.New
}

// A cursor is the rest of a map, as a stack of subtrees and single entries with the lowest keys on top.
type cursor[K Key[K], V any] []part[K, V]

type part[K Key[K], V any] struct {
	*node[K, V]
	whole bool // the subtree, not just its root's entry
}

func (c *cursor[K, V]) push(n *node[K, V]) {
	if n != nil {
		*c = append(*c, part[K, V]{n, true})
	}
}

func (c cursor[K, V]) top() part[K, V] { return c[len(c)-1] }

func (c *cursor[K, V]) pop() *node[K, V] {
	n := c.top().node
	*c = (*c)[:len(*c)-1]
	return n
}

// subtree returns the subtree on top, or nil.
func (c cursor[K, V]) subtree() *node[K, V] {
	if len(c) == 0 || !c.top().whole {
		return nil
	}
	return c.top().node
}

// open replaces the subtree on top by its parts.
func (c *cursor[K, V]) open() {
	n := c.pop()
	c.push(n.right)
	*c = append(*c, part[K, V]{n, false})
	c.push(n.left)
}
