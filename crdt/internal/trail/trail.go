// Package trail keeps cursors valid when a compaction drops their versions.
//
// A cursor is a position in a version, and a base knows no version before its horizon. A [Trail] is the outline of
// that history, without its content: the order of the commits, and for each text or list the runs of elements with the
// commits that inserted and deleted them. That is enough to count to a position in any version.
//
// Read trail.go first. locate.go follows cursors, join.go and prune.go make a trail from its predecessor, and
// encoding.go has the format.
//
// Invariant: every node follows its parents, and the last node is the horizon.
package trail

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// None stands for no node and no position.
const None = -1

// Key is the beginning of a commit's ID. Another commit matches one of 32,768 keys with a probability of 2^-49.
type Key [8]byte

// KeyOf returns the key of a commit.
func KeyOf(id commit.ID) Key { return Key(id[:]) }

// Trail is the outline of a history up to a horizon.
type Trail struct {
	Nodes     []Node
	Sequences map[string][]Run // the texts and lists, by their paths

	index map[Key]int // of Nodes, once Version has needed it
}

// Node is a commit, with those of its ancestors that were pruned.
type Node struct {
	Key     Key // zero if the node only connects others
	Parents []int
}

// Edit names the nodes that decide whether an insertion or deletion has an effect in a version.
type Edit struct {
	By       int
	Voided   int // the removal of its author, or the undo that has reverted a deletion, or None
	Restored int // the invitation after that removal, or None
}

// IsVoid reports whether the edit is void at the horizon.
func (e Edit) IsVoid() bool { return e.Voided != None && e.Restored == None }

func (e Edit) countsIn(has func(node int) bool) bool {
	if e.Voided == None || !has(e.Voided) {
		return has(e.By)
	}
	return e.Restored != None && has(e.Restored) && has(e.By)
}

// Run is adjacent elements with one history. It may be deleted.
type Run struct {
	N       int
	Insert  Edit
	Deletes []Edit
	// Copies is nil unless an undo has copied the elements. It holds the position of each one's copy at the horizon,
	// or None.
	Copies []int
}

func (r *Run) showsIn(has func(node int) bool) bool {
	return r.Insert.countsIn(has) && !slices.ContainsFunc(r.Deletes, func(e Edit) bool { return e.countsIn(has) })
}

// Survives reports whether the horizon has the elements.
func (r *Run) Survives() bool { return r.showsIn(func(int) bool { return true }) }

// follow returns the position at the horizon of an element or its copy, or None. start is that of the run.
func (r *Run) follow(start, element int) int {
	switch {
	case r.Survives():
		return start + element
	case r.Copies != nil:
		return r.Copies[element]
	}
	return None
}

// renumbered returns the run with other numbers for its nodes.
func (r Run) renumbered(number func(node int) int) Run {
	edit := func(e Edit) Edit {
		for _, node := range []*int{&e.By, &e.Voided, &e.Restored} {
			if *node != None {
				*node = number(*node)
			}
		}
		return e
	}
	r.Insert = edit(r.Insert)
	r.Deletes = slices.Clone(r.Deletes)
	for i, e := range r.Deletes {
		r.Deletes[i] = edit(e)
	}
	return r
}

// startsOf returns the position of each run at the horizon, and then the length there.
func startsOf(runs []Run) []int {
	starts := make([]int, len(runs)+1)
	for i := range runs {
		starts[i+1] = starts[i]
		if runs[i].Survives() {
			starts[i+1] += runs[i].N
		}
	}
	return starts
}

// Version returns the nodes of commits. ok is false if the trail, which may be nil, lacks one.
func (t *Trail) Version(heads []commit.ID) (nodes []int, ok bool) {
	if t == nil {
		return nil, false
	}
	if t.index == nil {
		t.index = make(map[Key]int, len(t.Nodes))
		for i, n := range t.Nodes {
			t.index[n.Key] = i
		}
		delete(t.index, Key{})
	}
	for _, id := range heads {
		node, ok := t.index[KeyOf(id)]
		if !ok {
			return nil, false
		}
		nodes = append(nodes, node)
	}
	return nodes, true
}
