package crdt

import "github.com/p2pnode/p2pnode/crdt/commit"

// Each kind of value is one type that implements content, in a file kind_*.go with its editor. A new kind needs such a
// file, a case in newObject, and its number and operations in package commit.

// lastKind is the greatest commit.Kind.
const lastKind = commit.Set

func newObject(parent *object, n name) *object {
	if n.kind == commit.Register || n.kind == commit.MultiRegister {
		return newRegister(parent, n)
	}
	o := &object{name: n, parent: parent}
	switch n.kind {
	case commit.Map:
		o.content = new(mapping)
	case commit.Text:
		o.content = new(text)
	case commit.List:
		o.content = new(list)
	case commit.Counter, commit.GrowCounter:
		o.content = new(sum)
	case commit.Set:
		o.content = &set{elements: make(map[string][]dot)}
	default:
		panic("crdt: an object of no kind") // ParseOps lets none pass
	}
	return o
}

// content is the value of an object.
type content interface {
	mergeable
	readable
	storable
	revertible
	trackable
}

// mergeable applies operations.
type mergeable interface {
	// do applies an operation of the kind.
	do(*step, commit.Op)
	// clear removes the content that the author had seen.
	clear(*step)
	// spent reports whether the object can be dropped without losing state that a merge needs.
	spent() bool
	// overhead returns the bytes that the content adds to objectWeight, without any children.
	overhead() int
}

// readable shows the content.
type readable interface {
	// live reports whether readers see any content.
	live() bool
	// liveAfter is live after the edits that a Tx has made so far.
	liveAfter(*Tx, *path) bool
	// view returns the content as plain Go values.
	view(*history) any
	// dump appends all that replicas must agree on.
	dump(*history, []byte) []byte
	// addBlobs adds the attachments among the values, hidden ones too.
	addBlobs(*roots)
}

// storable writes snapshots, bases and forks.
type storable interface {
	// encode writes the content into a snapshot.
	encode(*writer)
	// decode reads the content of a new object, whose map has this depth.
	decode(r *restorer, o *object, depth int)
	// foldInto fills a new object with the content, attributed to commit 0. The newest commit is the horizon.
	foldInto(*object, *history)
	// fork makes the edits that give the content to the object with these names in a new document.
	fork(*copying, []name)
}

// revertible computes an earlier state, and returns to it. The receiver is the content of the revision's now.
type revertible interface {
	// keepOlder copies to then the touched dots that precede the rollback.
	keepOlder(*rollback, revision)
	// bringBack adds dots that a commit has removed. Its receiver is the earlier state.
	bringBack(loss)
	// wasLive is live for the earlier state.
	wasLive(*rollback, revision) bool
	// revert makes the edits that return to the earlier state, which is live.
	revert(*reverting, *Tx, *path, revision)
}

// trackable reports changes as deltas.
type trackable interface {
	// describe completes the delta that makes the content from nothing.
	describe(*history, *Delta)
	// track returns a tracker that starts at the present content. live is that of the object.
	track(h *history, live bool) tracker
	// recall returns a tracker that starts at an earlier state. live is that of the object then.
	recall(f *rollback, v revision, live bool) (tracker, error)
}

// A tracker remembers as much of an object's former content as its delta needs. The object may be replaced meanwhile,
// when it is pruned or the state is computed again.
type tracker interface {
	// watch precedes each operation.
	watch(*object, commit.Op)
	// detach precedes a replay, which discards the object.
	detach(*object)
	// adopt passes the object with which that replay begins.
	adopt(*object)
	// report adds the differences to a delta.
	report(*history, *object, *Delta)
	// release ends the tracking.
	release(*object)
}

// untracked is the tracker that remembers nothing. Others embed it for the calls that they ignore.
type untracked struct{}

func (untracked) watch(*object, commit.Op)         {}
func (untracked) detach(*object)                   {}
func (untracked) adopt(*object)                    {}
func (untracked) report(*history, *object, *Delta) {}
func (untracked) release(*object)                  {}

// valueTracker is the tracker of a kind whose delta holds the whole value.
type valueTracker struct {
	untracked
	old any
}

func trackValue(h *history, c content, live bool) tracker {
	t := new(valueTracker)
	if live {
		t.old = c.view(h)
	}
	return t
}

func (t *valueTracker) report(h *history, o *object, d *Delta) {
	d.Old = t.old
	if o.live() {
		d.New = o.content.view(h)
	}
}
