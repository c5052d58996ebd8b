package blame

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// removals holds the removals of the commits from first to end-1, by object. Each commit is read once, and takes memory
// only if it removes something. The zero value has read none.
type removals struct {
	first, end int
	root       node
}

// A node stands for an object, which may be gone.
type node struct {
	commits []int // that have cleared it, or removed an element of its set
	below   map[state.Name]*node
}

// read extends the range to all commits from first on.
func (r *removals) read(d *core.Doc, first int) error {
	count := d.History.Count()
	if r.first == r.end {
		r.first, r.end = count, count
	}
	for ; r.end < count; r.end++ {
		if err := r.add(d, r.end); err != nil {
			return err
		}
	}

	// Commit 0 has nothing to remove, and may be a base.
	for ; r.first > max(first, 1); r.first-- {
		if err := r.add(d, r.first-1); err != nil {
			return err
		}
	}
	return nil
}

func (r *removals) add(d *core.Doc, n int) error {
	ops, err := d.Ops(n)
	if err != nil || marker.IsIdle(ops) {
		return err
	}
	if hidden, err := d.IsHousekeeping(n, ops); hidden || err != nil {
		return err
	}

	removed := make(map[int]bool)
	for op := range ops.All() {
		if op.Code == commit.OpClear || op.Code == commit.OpRemove {
			removed[op.Object] = true
		}
	}
	for object := range removed {
		at := r.root.reach(state.NamesOf(ops.Objects, object))
		at.commits = append(at.commits, n)
	}
	return nil
}

// reach returns the node at a path, which it adds if necessary.
func (n *node) reach(path []state.Name) *node {
	for _, name := range path {
		if n.below == nil {
			n.below = make(map[state.Name]*node)
		}
		if n.below[name] == nil {
			n.below[name] = new(node)
		}
		n = n.below[name]
	}
	return n
}

// appendAffecting appends the removals of the object at a path, of the maps around it, and of all that is in it. n may
// be nil.
func (n *node) appendAffecting(commits []int, path []state.Name) []int {
	if n == nil {
		return commits
	}
	commits = append(commits, n.commits...)
	if len(path) > 0 {
		return n.below[path[0]].appendAffecting(commits, path[1:])
	}
	for _, child := range n.below {
		commits = child.appendAffecting(commits, nil)
	}
	return commits
}
