package state

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// Each kind of value is one type that implements Content, in a file kind_*.go. Besides the Map, a kind is either a
// Sequence or Plain, and the layers above know little more of it. A new kind needs:
//
//   - such a file, a case in NewObject, and a new LastKind;
//   - its number and operations in package commit, and an editor in package crdt;
//   - cases in Node.Type and the writer of internal/doc/docvalue, which the compiler does not ask for;
//   - a place in the model and the random edits of package crdttest, which end at commit.Set.
//
// Migrations repair only counters, registers and sequences. Earlier releases reject a commit with a kind that they lack.

// LastKind is the greatest commit.Kind.
const LastKind = commit.Set

// NewObject returns an empty object, which it does not add to its parent.
func NewObject(parent *Object, n Name) *Object {
	if n.Kind == commit.Register || n.Kind == commit.MultiRegister {
		return newRegister(parent, n)
	}
	if n.Kind == commit.Map {
		return newMap(parent, n)
	}
	o := &Object{Name: n, Parent: parent}
	switch n.Kind {
	case commit.Text:
		o.Content = new(Text)
	case commit.List:
		o.Content = new(List)
	case commit.Counter, commit.GrowCounter:
		o.Content = new(Counter)
	case commit.Set:
		o.Content = &Set{elements: make(map[string][]Dot)}
	default:
		panic("crdt: an object of no kind") // ParseOps lets none pass
	}
	return o
}

// Content is the value of an object.
type Content interface {
	mergeable
	readable
	storable
	revertible
	trackable
}

// Plain is the content of a kind that holds dots, and neither children nor an order: counters, registers and sets.
type Plain interface {
	Content
	// LiveAfter is Live after some further operations, none of which clears it.
	LiveAfter(ops []commit.Op) bool
	// Recreate returns the operations that give the content to an empty object.
	Recreate(*history.History) []commit.Op
	// Revert returns the operations that lead back to the earlier state, which is live. The receiver is the content of
	// the revision's Now.
	Revert(*history.History, Revision) []commit.Op
}

// Callers find a kind's family by a type switch, which would hide a missing method from the compiler.
var (
	_ = []Plain{(*Counter)(nil), (*Register)(nil), (*Set)(nil)}
	_ = []Sequence{(*Text)(nil), (*List)(nil)}
)

// mergeable applies operations.
type mergeable interface {
	// do applies an operation of the kind.
	do(*Step, commit.Op)
	// clear removes the content that the author had seen.
	clear(*Step)
	// Spent reports whether the object can be dropped without losing state that a merge needs.
	Spent() bool
	// overhead returns the bytes that the content adds to objectWeight, without any children.
	overhead() int
}

// readable shows the content.
type readable interface {
	// Live reports whether readers see any content.
	Live() bool
	// View returns the content as plain Go values.
	View(*history.History) any
	// dump appends all that replicas must agree on. Dots up to the horizon floor count as one commit's.
	dump(h *history.History, floor int, b []byte) []byte
	// addBlobs adds the attachments among the values, hidden ones too.
	addBlobs(*Roots)
	// appendWriters is [Object.AppendWriters] for the content.
	appendWriters(commits []int) []int
}

// storable writes snapshots and bases.
type storable interface {
	// encode writes the content into a snapshot.
	encode(*writer)
	// decode reads the content of a new object, whose map has this depth.
	decode(r *restorer, o *Object, depth int)
	// foldInto fills a new object with the content, attributed to commit 0. The newest commit is the horizon.
	foldInto(*Object, *history.History)
}

// revertible computes an earlier state. The receiver is the content of the revision's Now.
type revertible interface {
	// keepOlder copies to Then the touched dots that precede the rollback.
	keepOlder(*Rollback, Revision)
	// bringBack adds dots that a commit has removed. Its receiver is the earlier state.
	bringBack(loss)
	// wasLive is Live for the earlier state.
	wasLive(*Rollback, Revision) bool
}

// trackable reports changes as deltas.
type trackable interface {
	// describe completes the delta that makes the content from nothing.
	describe(*history.History, *Delta)
	// track returns a tracker that starts at the present content. live is that of the object.
	track(h *history.History, live bool) tracker
	// recall returns a tracker that starts at an earlier state. live is that of the object then.
	recall(f *Rollback, v Revision, live bool) (tracker, error)
}

// A tracker remembers as much of an object's former content as its delta needs. The object may be replaced meanwhile,
// when it is pruned or the state is computed again.
type tracker interface {
	// watch precedes each operation.
	watch(*Object, commit.Op)
	// detach precedes a replay, which discards the object.
	detach(*Object)
	// adopt passes the object with which that replay begins.
	adopt(*Object)
	// report adds the differences to a delta.
	report(*history.History, *Object, *Delta)
	// release ends the tracking.
	release(*Object)
}

// untracked is the tracker that remembers nothing. Others embed it for the calls that they ignore.
type untracked struct{}

func (untracked) watch(*Object, commit.Op)                 {}
func (untracked) detach(*Object)                           {}
func (untracked) adopt(*Object)                            {}
func (untracked) report(*history.History, *Object, *Delta) {}
func (untracked) release(*Object)                          {}

// valueTracker is the tracker of a kind whose delta holds the whole value.
type valueTracker struct {
	untracked
	old any
}

func trackValue(h *history.History, c Content, live bool) tracker {
	t := new(valueTracker)
	if live {
		t.old = c.View(h)
	}
	return t
}

func (t *valueTracker) report(h *history.History, o *Object, d *Delta) {
	d.Old = t.old
	if o.Live() {
		d.New = o.Content.View(h)
	}
}
