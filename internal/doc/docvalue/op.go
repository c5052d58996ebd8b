package docvalue

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// Action is the type of an [Op].
type Action string

// The actions, with the fields of Op that each uses.
const (
	Set    Action = "set"    // Value replaces whatever is at Path
	Delete Action = "delete" // a key, or an item with its descendants
	Splice Action = "splice" // Text, or Values in an array, replace Len at Pos
	Add    Action = "add"    // Delta, to a counter
	Insert Action = "insert" // Value is a new item of a list or tree, at Parent and Index
	Move   Action = "move"   // the item is now at Parent and Index
)

// Op is one operation on a tree of values. Its positions refer to the result of the preceding ones.
type Op struct {
	Action Action
	Path   []string // keys and IDs; for Insert and Move, it ends with the item's ID
	Value  *Node

	Pos, Len Offset
	Unit     Unit // the one that Patch reads from Pos and Len
	Text     string
	Values   []any

	Parent string
	Index  int
	Delta  int64
}

// Diff returns the operations that turn one value into another. For consecutive versions of a document they have the
// exact splices, and take time in proportion to the change.
func Diff(old, new *Node) []Op {
	var d differ
	d.value(nil, old, new)
	return d.ops
}

type differ struct{ ops []Op }

func (d *differ) add(op Op) { d.ops = append(d.ops, op) }

// value adds the operations that turn the value at a path into another. A change of type replaces it as a whole.
func (d *differ) value(path []string, old, new *Node) {
	if old == new {
		return
	}

	old, new = old.Flat(), new.Flat()
	switch t := new.Type(); {
	case new == nil:
		d.add(Op{Action: Delete, Path: path})
	case old.Type() != t:
		d.add(Op{Action: Set, Path: path, Value: new})
	case t == Tree && old.items().index.of != new.items().index.of:
		// A list reads as a tree only while it has nested items. A copy must be stored like the original, or their types
		// would differ once they are flat, and Set alone keeps the storage of an equal type.
		d.add(Op{Action: Delete, Path: path})
		d.add(Op{Action: Set, Path: path, Value: new})
	case t == Text:
		d.text(path, old, new)
	case old.kind == commit.List && new.kind == commit.List:
		for _, s := range splices(old, new) {
			n := len(s.OldValues)
			d.add(Op{Action: Splice, Path: path, Pos: Offset{s.Pos, s.Pos, s.Pos}, Len: Offset{n, n, n}, Values: s.NewValues})
		}
	case t == Counter:
		if delta := new.value.(int64) - old.value.(int64); delta != 0 {
			d.add(Op{Action: Add, Path: path, Delta: delta})
		}
	case t == Object:
		d.members(path, old, new, slices.DeleteFunc(changedKeys(old, new), func(key string) bool { return old.isStart(key) || new.isStart(key) }))
	case t == Map:
		d.members(path, old, new, changedMembers(old, new))
	case t == List || t == Tree:
		// An insertion carries its item's value, so only the items of both versions are compared further.
		d.places(path, old, new)
		kept := func(id string) bool { return old.Get(id) != nil && new.Get(id) != nil }
		d.members(path, old, new, slices.DeleteFunc(changedKeys(old.items(), new.items()), func(id string) bool { return !kept(id) }))
	case !Equal(old, new):
		d.add(Op{Action: Set, Path: path, Value: new})
	}
}

func changedKeys(old, new *Node) (keys []string) {
	for c := range ranked.Diff(old.below(), new.below()) {
		keys = append(keys, c.Key.key)
	}
	return slices.Compact(keys)
}

// changedMembers returns the keys that may differ between two maps of items.
func changedMembers(old, new *Node) []string {
	keys := slices.Concat(changedKeys(old.items(), new.items()), old.plainKeys(), new.plainKeys())
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (d *differ) members(path []string, old, new *Node, keys []string) {
	for _, key := range keys {
		d.value(append(slices.Clip(path), key), old.Get(key), new.Get(key))
	}
}

func (d *differ) text(path []string, old, new *Node) {
	list, r := splices(old, new), old.rope()
	for i, s := range list {
		// Splices count code points. The other units need the text as the preceding splices have left it.
		pos, _, _ := r.seek(s.Pos, Runes)
		op := Op{Action: Splice, Path: path, Pos: pos, Len: sizeOf(s.Old), Text: s.New}
		d.add(op)
		if i < len(list)-1 {
			r, _ = r.splice(s.Pos, s.Pos+op.Len.Runes, s.New)
		}
	}
	if isReformatted(old, new, list) {
		d.add(Op{Action: Format, Path: path})
	}
}

// places adds the insertions, moves and deletions of a list or tree. Parents arrive before their children, and
// deletions come last, so no step makes a cycle or deletes an item that stays.
func (d *differ) places(path []string, old, new *Node) {
	from, to := old.items().index, new.items().index
	var placed, deleted []*place
	for c := range ranked.Diff(from.places, to.places) {
		switch {
		case c.New == nil:
			deleted = append(deleted, c.Old)
		case c.Old == nil || c.Old.Compare(*c.New) != 0:
			placed = append(placed, c.New)
		}
	}

	depths := map[string]int{"": 0}
	slices.SortFunc(placed, func(a, b *place) int {
		return cmp.Or(cmp.Compare(to.depth(a.parent, depths), to.depth(b.parent, depths)), a.Compare(*b))
	})

	// Replay the operations on a copy of the old index, since each Index refers to the result of the preceding ones.
	x := *from
	for _, p := range placed {
		op := Op{Action: Move, Path: append(slices.Clip(path), p.id), Parent: p.parent}
		if from.place(p.id) == nil {
			op.Action, op.Value = Insert, new.Get(p.id)
		}
		x.set(p.id, p)
		op.Index = x.rank(*p)
		d.add(op)
	}

	// A deletion includes the descendants, so only the topmost deleted items need one.
	for _, p := range deleted {
		if p.parent == "" || to.place(p.parent) != nil {
			d.add(Op{Action: Delete, Path: append(slices.Clip(path), p.id)})
		}
	}
}

// depth returns the level of an item, and adds it and its parents to known.
func (x *index) depth(id string, known map[string]int) int {
	var chain []string
	depth, ok := known[id]
	for ; !ok; depth, ok = known[id] {
		chain, id = append(chain, id), x.place(id).parent
	}
	for _, id := range slices.Backward(chain) {
		depth++
		known[id] = depth
	}
	return depth
}
