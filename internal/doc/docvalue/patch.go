package docvalue

import (
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Patch returns a value after operations. Missing objects on a path are created, as are the text, array, counter or
// list that an operation needs; a tree must be set first.
func Patch(root *Node, ops []Op, tag Tag) (_ *Node, err error) {
	for _, op := range ops {
		if len(op.Path) > commit.DepthMax {
			return nil, fmt.Errorf("%s: %w: a path has at most %d keys", op.Action, ErrValue, commit.DepthMax)
		}
		if root, err = op.patch(root, op.Path, tag); err != nil {
			return nil, fmt.Errorf("%s %s: %w", op.Action, Describe(op.Path), err)
		}
	}
	return root, nil
}

// patch returns n after the operation, where path is the part of op.Path below n.
func (op Op) patch(n *Node, path []string, tag Tag) (*Node, error) {
	if len(path) == 0 {
		return op.change(n, tag)
	}

	// Insert and Move act on the collection, so they stop one key before the end of the path. A list refuses a parent,
	// unless it has had nested items: it may then be a tree that an earlier operation has flattened.
	n = n.Flat()
	switch t := n.Type(); {
	case len(path) == 1 && op.Parent != "" && t == List && !n.items().index.nested:
		return nil, fmt.Errorf("parent %q: %w", op.Parent, ErrNotFound)
	case len(path) == 1 && op.Action == Insert && t == Absent:
		return New(List).Insert(path[0], op.Parent, op.Index, op.Value, tag)
	case len(path) == 1 && op.Action == Insert:
		return n.Insert(path[0], op.Parent, op.Index, op.Value, tag)
	case len(path) == 1 && op.Action == Move:
		return n.Move(path[0], op.Parent, op.Index, tag)
	case (t == List || t == Tree) && n.Get(path[0]) == nil:
		return nil, fmt.Errorf("item %q: %w", path[0], ErrNotFound)
	case t != Absent && n.kind != commit.Map:
		return nil, fmt.Errorf("key %q: %w in a value of type %s", path[0], ErrNotFound, t)
	}

	child, err := op.patch(n.Get(path[0]), path[1:], tag)
	if err != nil {
		return nil, err
	}
	return n.With(path[0], child), nil
}

// change returns the value at the operation's path.
func (op Op) change(n *Node, tag Tag) (*Node, error) {
	flat := n.Flat()
	switch t := flat.Type(); {
	case op.Action == Set && op.Value != nil:
		return n.become(op.Value, tag)
	case op.Action == Delete:
		return nil, nil
	case op.Action == Add && (t == Counter || t == Absent):
		sum, _ := n.Scalar().(int64)
		return n.WithCount(sum + op.Delta), nil
	case op.Action == Splice && op.Text == "" && (t == Array || (t == Absent && op.Values != nil)):
		array, err := flat.SpliceValues(op.Pos.In(op.Unit), op.Len.In(op.Unit), op.Values...)
		if err != nil || flat == n {
			return array, err
		}
		// n is a list that is shown as an array, and stays a list.
		return n.withScalars(array, tag)
	case op.Action == Splice && op.Values == nil && (t == Text || t == Absent):
		return n.Splice(op.Pos.In(op.Unit), op.Len.In(op.Unit), op.Unit, op.Text)
	case op.Action == Add || op.Action == Splice:
		return nil, fmt.Errorf("%w: the operation does not suit a value of type %s", ErrValue, t)
	}
	return nil, fmt.Errorf("%w: the action is unknown, or lacks its path or value", ErrValue)
}

// become returns a value that reads as want, and differs from n as little as possible.
func (n *Node) become(want *Node, tag Tag) (_ *Node, err error) {
	want = want.Flat()
	t := want.Type()
	switch {
	case n.Flat().Type() != t, t == Object && n.below().Len() == 0:
		return want, nil
	case n.Type() != t:
		// n is a list that is shown as an array, and stays a list.
		return n.withScalars(want, tag)
	}

	// The types agree, so members and items are changed one by one, and the equal ones keep their nodes.
	switch t {
	case Counter:
		return n.WithCount(want.value.(int64)), nil
	case Array:
		if n.Len() == want.Len() {
			return n.Overwrite(want.Values()), nil
		}
		return n.WithValues(want.Values()), nil
	case Object, Map:
		result := n
		for key := range n.All() {
			if want.Get(key) == nil {
				result = result.With(key, nil)
			}
		}
		for key, v := range want.All() {
			if v, err = n.Get(key).become(v, tag); err != nil {
				return nil, err
			}
			result = result.With(key, v)
		}
		return result, nil
	case List, Tree:
		var items []Item
		for id, v := range want.All() {
			if v, err = n.Get(id).become(v, tag); err != nil {
				return nil, err
			}
			parent, _, _ := want.Place(id)
			items = append(items, Item{id, parent, v})
		}
		return n.Arrange(items, tag)
	}
	return want, nil
}
