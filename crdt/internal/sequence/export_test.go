package sequence

import "fmt"

// Check tells what is wrong with the tree that is left of the last concurrent operations.
func (s *Sequence) Check() error {
	if s.walker == nil {
		return nil
	}
	return s.walker.check()
}

// check compares the tree with the items, of which it must hold each once.
func (w *walker) check() error {
	t := &w.tree
	if at := t.nodes[t.root].parent; at != none {
		return fmt.Errorf("the root has parent %d", at)
	}
	seen, _, items, err := w.checkNode(t.root)
	if err != nil {
		return err
	}
	if int(seen) != t.seen || len(items) != len(w.items) {
		return fmt.Errorf("%d elements in %d items, want %d in %d", seen, len(items), t.seen, len(w.items))
	}
	// The leaves are linked in the same order.
	at := t.first()
	for i, item := range items {
		if at != item {
			return fmt.Errorf("the leaves have item %d as the %dth, want %d", at, i, item)
		}
		at = t.next(at)
	}
	if at != none {
		return fmt.Errorf("the leaves go on with item %d after the last", at)
	}
	return nil
}

// checkNode adds up the sizes of the items below a node, and lists these in order.
func (w *walker) checkNode(at int32) (seen, shown int32, items []int32, err error) {
	n := &w.tree.nodes[at]
	if n.n > fanout || n.n < 1 && at != w.tree.root {
		return 0, 0, nil, fmt.Errorf("node %d has %d kids", at, n.n)
	}
	for i, kid := range n.children[:n.n] {
		var a, b int32
		home := int32(none)
		if n.leaf {
			home = w.tree.home[kid]
			a, b = w.items[kid].sizes()
			items = append(items, kid)
		} else {
			home = w.tree.nodes[kid].parent
			var below []int32
			if a, b, below, err = w.checkNode(kid); err != nil {
				return 0, 0, nil, err
			}
			items = append(items, below...)
		}
		if home != at || n.seen[i] != a || n.shown[i] != b {
			return 0, 0, nil, fmt.Errorf("kid %d of node %d has parent %d and sizes %d and %d, want %d and %d", kid, at, home, n.seen[i], n.shown[i], a, b)
		}
		seen, shown = seen+a, shown+b
	}
	return seen, shown, items, nil
}

// sizes are how many elements the item has in the version that the walker is at, and now.
func (it *item) sizes() (seen, shown int32) {
	if it.state == present {
		seen = it.n
	}
	if it.isShown() {
		shown = it.n
	}
	return seen, shown
}
