package sequence

// fanout is the maximum number of a node's children. At 32, each array of their sizes fills two cache lines.
const fanout = 32

// none stands for no node and no item.
const none = -1

// node is a node of a tree. Its children are other nodes or, in a leaf, items. Both are referred to by index, as
// pointers would cost more memory and the garbage collector's time.
type node struct {
	parent   int32
	next     int32 // of a leaf, the leaf after it
	n        int32
	leaf     bool
	children [fanout]int32
	seen     [fanout]int32 // elements in the walker's version
	shown    [fanout]int32 // elements in the present sequence
}

// tree is a B-tree that keeps items in order, and finds them by the number of elements before them. Items are never
// removed.
type tree struct {
	nodes []node
	home  []int32 // the leaf of each item
	root  int32
	seen  int // elements in the walker's version
}

func newTree() tree {
	return tree{nodes: []node{{parent: none, next: none, leaf: true}}}
}

// slot returns the index of a child.
func (n *node) slot(kid int32) int {
	for i, k := range n.children[:n.n] {
		if k == kid {
			return i
		}
	}
	panic("sequence: node is not a child of its parent")
}

// first is the first item, or none.
func (t *tree) first() int32 {
	n := &t.nodes[t.root]
	for !n.leaf {
		n = &t.nodes[n.children[0]]
	}
	if n.n == 0 {
		return none
	}
	return n.children[0]
}

// next is the item after this one, or none.
func (t *tree) next(item int32) int32 {
	n := &t.nodes[t.home[item]]
	if i := n.slot(item) + 1; i < int(n.n) {
		return n.children[i]
	}
	if n.next == none {
		return none
	}
	return t.nodes[n.next].children[0]
}

// find returns the item that holds the element at pos of the walker's version, and the element's offset in it.
func (t *tree) find(pos int) (item int32, offset int) {
	n, rest := &t.nodes[t.root], int32(pos)
	for {
		i := 0
		for ; rest >= n.seen[i]; i++ {
			rest -= n.seen[i]
		}
		if n.leaf {
			return n.children[i], int(rest)
		}
		n = &t.nodes[n.children[i]]
	}
}

// shownBefore returns the number of elements of the present sequence that come before the item.
func (t *tree) shownBefore(item int32) int {
	sum, kid := int32(0), item
	for at := t.home[item]; at != none; at = t.nodes[at].parent {
		n := &t.nodes[at]
		for i := 0; n.children[i] != kid; i++ {
			sum += n.shown[i]
		}
		kid = at
	}
	return int(sum)
}

// precedes reports whether item a comes before item b.
func (t *tree) precedes(a, b int32) bool {
	up, vp := t.home[a], t.home[b]
	for up != vp {
		a, b = up, vp
		up, vp = t.nodes[up].parent, t.nodes[vp].parent
	}
	n := &t.nodes[up]
	return n.slot(a) < n.slot(b)
}

// resize adds to both counts of an item's elements.
func (t *tree) resize(item, seen, shown int32) {
	t.seen += int(seen)
	kid := item
	for at := t.home[item]; at != none; at = t.nodes[at].parent {
		n := &t.nodes[at]
		i := n.slot(kid)
		n.seen[i] += seen
		n.shown[i] += shown
		kid = at
	}
}

// insert puts an item of no size after another, or first if that is none. Items must get
// their numbers in order.
func (t *tree) insert(after, item int32) {
	at, i := t.root, 0
	if after == none {
		for !t.nodes[at].leaf {
			at = t.nodes[at].children[0]
		}
	} else {
		at = t.home[after]
		i = t.nodes[at].slot(after) + 1
	}
	t.home = append(t.home, at)
	t.put(at, i, item, 0, 0)
}

// put inserts kid as child i of node at.
func (t *tree) put(at int32, i int, kid, seen, shown int32) {
	if t.nodes[at].n == fanout {
		right := t.split(at)
		if i > fanout/2 {
			at, i = right, i-fanout/2
		}
	}
	n := &t.nodes[at]
	copy(n.children[i+1:n.n+1], n.children[i:n.n])
	copy(n.seen[i+1:n.n+1], n.seen[i:n.n])
	copy(n.shown[i+1:n.n+1], n.shown[i:n.n])
	n.children[i], n.seen[i], n.shown[i] = kid, seen, shown
	n.n++
	t.adopt(at, kid)
}

// adopt records node at as the parent of kid.
func (t *tree) adopt(at, kid int32) {
	if t.nodes[at].leaf {
		t.home[kid] = at
	} else {
		t.nodes[kid].parent = at
	}
}

// split moves the upper half of a full node to a new one, which it returns.
func (t *tree) split(at int32) int32 {
	// The parent is split first: during that, every node must still have the size that its parent has recorded.
	if parent := t.nodes[at].parent; parent == none {
		t.raise()
	} else if t.nodes[parent].n == fanout {
		t.split(parent)
	}
	right := int32(len(t.nodes))
	t.nodes = append(t.nodes, node{next: none})
	l, r := &t.nodes[at], &t.nodes[right]
	r.leaf, r.n = l.leaf, fanout/2
	l.n = fanout / 2
	copy(r.children[:], l.children[fanout/2:])
	copy(r.seen[:], l.seen[fanout/2:])
	copy(r.shown[:], l.shown[fanout/2:])
	if l.leaf {
		r.next, l.next = l.next, right
	}
	for _, kid := range r.children[:fanout/2] {
		t.adopt(right, kid)
	}
	seen, shown := r.sums(fanout / 2)
	p := &t.nodes[l.parent]
	i := p.slot(at)
	p.seen[i] -= seen
	p.shown[i] -= shown
	t.put(l.parent, i+1, right, seen, shown)
	return right
}

// raise puts a new root above the old one.
func (t *tree) raise() {
	was, top := t.root, int32(len(t.nodes))
	n := node{parent: none, next: none, n: 1}
	old := &t.nodes[was]
	n.children[0] = was
	n.seen[0], n.shown[0] = old.sums(int(old.n))
	old.parent, t.root = top, top
	t.nodes = append(t.nodes, n)
}

// sums adds up the counts of the first k children.
func (n *node) sums(k int) (seen, shown int32) {
	for i := range k {
		seen += n.seen[i]
		shown += n.shown[i]
	}
	return seen, shown
}
