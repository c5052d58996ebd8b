// Package state holds the values of a document: a tree of objects of several kinds. It applies operations to them,
// reports their changes, computes their earlier states, and stores them. It knows no members, keys, undo or migrations:
// its caller says which commits are void.
//
// Counters, registers, sets and maps hold dots: values tagged with the commit that wrote them. An operation removes
// only the dots that its author had seen, so a removal leaves no tombstone. Texts and lists keep a log of positions,
// which package sequence merges.
//
// Read kind.go first, which lists what each kind implements, and then dot.go, object.go and state.go. delta.go reports
// changes, rollback.go goes back in time, revert.go shows deleted elements again, and snapshot.go stores.
// packed.go keeps small maps encoded.
//
// Invariant: the same commits give the same state, in whatever order they are applied.
package state

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/causal"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/sequence"
)

// State is the objects of a document, as of the commits of one history.
type State struct {
	Root *Object

	history     *history.History
	judge       sequence.Judge
	touched     []*Object        // texts and lists that are not up to date
	rollbackLog rollbackLog      // the dots that recent commits have removed
	notes       map[string]*note // the objects as of the last call of Deltas, by key; nil before the first
	noteKey     []byte           // a buffer for such a key
}

// New returns the state with a root that the first begun commits of a history have produced. judge names the history's
// void commits.
func New(root *Object, h *history.History, judge sequence.Judge, begun int) *State {
	return &State{Root: root, history: h, judge: judge, rollbackLog: rollbackLog{since: begun}}
}

// Restored is New for a root that all commits have produced, and that was read from storage. A rollback extends its log
// on demand.
func Restored(root *Object, h *history.History, judge sequence.Judge) *State {
	st := New(root, h, judge, h.Graph.Len())
	st.rollbackLog.absent = true
	return st
}

// Apply applies the operations of commit n, whose author had not seen some of the applied commits. A void commit only
// takes its place in the logs of texts and lists. Call Merge before the next read.
func (st *State) Apply(n int, unseen []causal.Span, void bool, ops *commit.Ops) {
	s := &Step{history: st.history, commit: n, unseen: unseen, void: void}
	objects := st.objects(ops.Objects)
	for op := range ops.All() {
		if op.Object >= 0 {
			st.Do(s, objects[op.Object], op)
		}
	}
	s.Prune(objects)
}

// Begin returns the Step of commit n, which follows all applied commits. Its operations come one at a time, through Do.
func (st *State) Begin(n int) Step { return Step{history: st.history, commit: n} }

// objects returns the objects of a commit, and creates the missing ones.
func (st *State) objects(list []commit.Object) []*Object {
	found := make([]*Object, len(list))
	for i, o := range list {
		parent := st.Root
		if o.Parent >= 0 {
			parent = found[o.Parent]
		}
		found[i] = parent.Content.(*Map).child(parent, Name{o.Key, o.Kind})
	}
	return found
}

// Do applies an operation to an object.
func (st *State) Do(s *Step, o *Object, op commit.Op) {
	st.note(o, op)
	s.rollbackLog = &st.rollbackLog
	o.do(s, op)
	if m, ok := o.Content.(*Map); ok && op.Code == commit.OpClear {
		s.cleared = append(s.cleared, m)
		st.touchBelow(o)
	} else if o.Name.Ordered() && (len(st.touched) == 0 || st.touched[len(st.touched)-1] != o) {
		st.touched = append(st.touched, o)
	}
}

func (st *State) touchBelow(o *Object) {
	if o.Name.Ordered() {
		st.touched = append(st.touched, o)
	}
	if m, ok := o.Content.(*Map); ok {
		for _, child := range m.All() {
			st.touchBelow(child)
		}
	}
}

// Prune drops those of a commit's objects that hold no state. It runs at the end of the commit, whose later operations
// may still need them.
func (s *Step) Prune(objects []*Object) {
	for _, m := range s.cleared {
		m.sweep()
	}
	for _, o := range slices.Backward(objects) {
		o.prune()
	}
}

// Merge brings texts and lists up to date. It reads commits only to show old elements again. After an error the state is wrong.
func (st *State) Merge(from Commits) (err error) {
	var reader *Rollback
	for _, o := range st.touched {
		m := o.Content.(Sequence)
		if !m.order().seq.Restores() {
			m.merge(&st.history.Graph, st.judge)
			continue
		}
		if reader == nil {
			reader = &Rollback{state: st, from: from}
		}
		err = cmp.Or(err, m.restore(reader, o))
	}
	st.touched = st.touched[:0]
	return err
}
