package app

import (
	"context"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Change is the step from one version to the next. It has a whole edit, or several that were synced together.
type Change[T any] struct {
	From Version `json:"from"`
	To   Version `json:"to"`
	// Ops turn the value at From into the one at To. There are none if only the members have changed.
	Ops []Op `json:"ops"`
	// Authors are the devices that have made the change: see [Member].
	Authors []string `json:"authors,omitempty"`
	// Local means that this device has made it, and Origin names the [Editor], if any.
	Local  bool   `json:"local,omitempty"`
	Origin string `json:"origin,omitempty"`
	// Value is the document at To.
	Value T `json:"-"`
}

// Action is the type of an [Op].
type Action string

// The actions.
const (
	Set    Action = Action(docvalue.Set)    // Value is now at Path
	Delete Action = Action(docvalue.Delete) // the key is gone, or the item with its descendants
	Splice Action = Action(docvalue.Splice) // Text, or Values in a slice of scalars, replace Len at Pos
	Add    Action = Action(docvalue.Add)    // the counter has changed by Delta
	Insert Action = Action(docvalue.Insert) // Value is a new item, at Index below Parent
	Move   Action = Action(docvalue.Move)   // the item is now at Index below Parent
)

// Op is one part of a [Change]. Its positions refer to the result of the preceding ones.
type Op struct {
	Action Action `json:"action"`
	// Path holds the keys and item IDs that lead to the value. A tree's items are directly below the tree.
	Path []string `json:"path"`
	// Value is a scalar, a string for a text, an int64 for a counter, a []any for a slice of scalars, a []Item for a
	// list or tree, or a map[string]any for a struct or map. Zero fields of a struct may be absent.
	Value any `json:"value"`

	Pos    Offset `json:"pos,omitzero"`
	Len    Offset `json:"len,omitzero"`
	Text   string `json:"text,omitempty"`
	Values []any  `json:"values,omitempty"`

	Parent ID    `json:"parent,omitempty"`
	Index  int   `json:"index"`
	Delta  int64 `json:"delta,omitempty"`
}

// Changes yields the changes after a version until ctx ends. Each starts where the previous one has ended, so a copy
// that applies them all always equals the document. A slow consumer never blocks the document: more than about a
// thousand missed changes become one, without Authors and Origin.
func (d *Doc[T]) Changes(ctx context.Context, after Version) iter.Seq2[Change[T], error] {
	return func(yield func(Change[T], error) bool) {
		for c, err := range d.trees.Changes(ctx, string(after)) {
			if err != nil {
				yield(Change[T]{}, err)
				return
			}
			c.Ops = slices.DeleteFunc(c.Ops, func(op docvalue.Op) bool { return len(op.Path) > 0 && op.Path[0] == namesKey })
			change := Change[T]{
				From: Version(c.From), To: Version(c.To.Version), Ops: make([]Op, len(c.Ops)),
				Local: c.To.Local, Origin: c.To.Origin, Value: d.snapshot(c.To).Value,
			}
			for _, a := range c.To.Authors {
				change.Authors = append(change.Authors, a.String())
			}
			for i, op := range c.Ops {
				change.Ops[i] = opOf(op)
			}
			if !yield(change, nil) {
				return
			}
		}
	}
}

// Watch yields the document at once, and again after every change, until ctx ends. A slow consumer skips versions.
func (d *Doc[T]) Watch(ctx context.Context) iter.Seq2[Snapshot[T], error] {
	return func(yield func(Snapshot[T], error) bool) {
		for s, err := range d.trees.Watch(ctx) {
			if !yield(d.snapshot(s), err) {
				return
			}
		}
	}
}

func opOf(op docvalue.Op) Op {
	o := Op{
		Action: Action(op.Action), Path: op.Path, Value: untyped(op.Value),
		Pos: Offset(op.Pos), Len: Offset(op.Len), Text: op.Text,
		Parent: ID(op.Parent), Index: op.Index, Delta: op.Delta,
	}
	for _, v := range op.Values {
		o.Values = append(o.Values, docvalue.NewScalar(v).Plain()) // a copy
	}
	return o
}

// untyped returns a node as Op.Value describes it.
func untyped(n *docvalue.Node) any {
	switch n = n.Flat(); n.Type() {
	case docvalue.Object, docvalue.Map:
		m := make(map[string]any)
		for key, v := range n.All() {
			m[key] = untyped(v)
		}
		return m
	case docvalue.List, docvalue.Tree:
		list := make([]Item, 0, n.Len())
		for id, v := range n.All() {
			parent, _, _ := n.Place(id)
			list = append(list, Item{ID(id), ID(parent), untyped(v)})
		}
		return list
	}
	return n.Plain()
}
