package state

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
)

// The state holds no deleted content. When a revert shows elements again, they are read from the commits that have
// inserted them, or from the base.

// revertTargets returns the commits whose effect a revert of commit n takes away. Each has a higher generation than one
// of n's parents. So n cancels any horizon from its targets on, and every replica that applies n has their operations.
func revertTargets(h *history.History, n int) []int {
	parents := h.Graph.Parents(nil, n)
	isOutOfReach := func(target int) bool {
		return !slices.ContainsFunc(parents, func(p int) bool { return h.Gens[p] < h.Gens[target] })
	}
	return slices.DeleteFunc(slices.Clone(h.Undos[n]), isOutOfReach)
}

// restoring is the sink of a text or list in a merge that may show old elements again.
type restoring[E comparable] struct {
	sequence.Sink
	fresh    int // the number of the first element that the Sink has the content of
	elements *Elements[E]
	put      func(pos int, elements []E)
	filler   E // stands for an element that cannot be read, so that the lengths stay right
	err      error
}

func (r *restoring[E]) Insert(pos, first, n int) {
	old := min(max(r.fresh-first, 0), n)
	if old > 0 {
		elements, err := r.elements.Append(nil, first, old)
		if err != nil {
			elements = slices.Repeat([]E{r.filler}, old)
		}
		r.err = cmp.Or(r.err, err)
		r.put(pos, elements)
	}
	if old < n {
		r.Sink.Insert(pos+old, first+old, n-old)
	}
}

// merge merges the log.
func (r *restoring[E]) merge() error {
	st := r.elements.rollback.state
	r.elements.Object.Sequence().Merge(&st.history.Graph, st.judge, r)
	return r.err
}

// AppendLapsed appends those of [Object.AppendWriters] that have left no trace in a text or list, once for each. The
// object may be nil.
func (st *State) AppendLapsed(commits []int, o *Object) []int {
	if o == nil {
		return commits
	}
	switch c := o.Content.(type) {
	case Sequence:
		return c.order().seq.AppendLapsed(commits, &st.history.Graph, st.judge)
	case *Map:
		for _, child := range c.All() {
			commits = st.AppendLapsed(commits, child.peeked())
		}
	}
	return commits
}
