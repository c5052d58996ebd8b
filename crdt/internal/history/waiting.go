package history

import (
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Limits on waiting commits.
const (
	// WaitingMax is the size in bytes of the commits kept between calls of Apply. Beyond it the
	// oldest are dropped, and can be fetched again.
	WaitingMax = 64 << 20
	// WaiterSize is the approximate memory of a waiting commit besides its block.
	WaiterSize = 512 // bytes
	// MissingMax is the limit of Missing. Parents of the longest-waiting commits come first.
	MissingMax = 1024
	// mapsMin is the number of commits up to which the maps of waiting keep their capacity.
	mapsMin = 1024
)

// Received is a decoded commit.
type Received struct {
	ID     commit.ID
	Block  block.Block
	Commit *commit.Commit
}

// Waiter is a commit that is not applied yet.
type Waiter struct {
	Received
	Signature *commit.Signature // verified, or nil
	vouched   uint64            // a bit for each parent whose signature was verified
	lacks     int               // parents that are neither applied nor complete
	visit     visit
}

// visit is the state of a waiter during the walks of one Apply.
type visit struct {
	walk    int  // the other fields are stale unless this is waiting.walks
	ordered bool // it is on the list of Waiting.complete
	listed  bool // a signature of it is in the batch
	needed  bool // an authentic commit follows it
}

// complete reports whether all ancestors are applied or waiting.
func (w *Waiter) complete() bool { return w.lacks == 0 }

// vouches reports whether the signature of the i-th parent was verified.
func (w *Waiter) vouches(i int) bool { return w.vouched>>i&1 != 0 }

func (w *Waiter) vouch(i int) { w.vouched |= 1 << i }

// A waiter's vouched has room for all parents.
const _ = uint64(1 << (commit.ParentsMax - 1))

func (w *Waiter) size() int { return w.Block.Size() + WaiterSize }

// Waiting holds the commits that were received and are not applied yet. The cost of an Apply depends on the commits
// that it completes, and not on the others that wait.
type Waiting struct {
	doc      commit.ID
	applied  func(commit.ID) bool
	commits  map[commit.ID]*Waiter
	children map[commit.ID][]*Waiter // by parent, be it waiting, applied or missing
	absent   map[commit.ID]bool      // parents that are neither applied nor here
	order    []*Waiter               // in order of arrival; some no longer wait
	ready    []*Waiter               // complete and signed; some do not wait any more
	size     int                     // bytes
	peak     int                     // how many commits the maps have had
	walks    int                     // calls of complete
}

// NewWaiting returns an empty queue for a document. applied reports whether its history has a commit.
func NewWaiting(doc commit.ID, applied func(commit.ID) bool) *Waiting {
	return &Waiting{
		doc:      doc,
		applied:  applied,
		commits:  make(map[commit.ID]*Waiter),
		children: make(map[commit.ID][]*Waiter),
		absent:   make(map[commit.ID]bool),
	}
}

// Size returns the approximate size of the waiting commits in bytes.
func (q *Waiting) Size() int { return q.size }

// Room returns the number of waiting commits, and the number for which memory is allocated.
func (q *Waiting) Room() (waits, room int) { return len(q.commits), max(q.peak, cap(q.order)) }

// Holds reports whether a commit still waits.
func (q *Waiting) Holds(w *Waiter) bool { return q.commits[w.ID] == w }

// Expect makes room for n commits at once, if none waits.
func (q *Waiting) Expect(n int) {
	if n > max(q.peak, mapsMin) && len(q.commits)+len(q.children) == 0 {
		q.commits, q.children, q.peak = make(map[commit.ID]*Waiter, n), make(map[commit.ID][]*Waiter, n), n
	}
}

// Add makes a commit wait, if it does not wait already.
func (q *Waiting) Add(c Received) {
	if _, ok := q.commits[c.ID]; ok {
		return
	}
	w := &Waiter{Received: c}
	q.put(w)
	if w.complete() {
		q.completed(w)
	}
}

// Sealed records a commit that this replica has made, and that a waiting one may already name as a parent.
func (q *Waiting) Sealed(id commit.ID) {
	for _, w := range q.arrived(id) {
		q.completed(w)
	}
}

// Requeue returns a commit that was just applied to the waiting ones. Its children have already counted it as arrived.
func (q *Waiting) Requeue(w *Waiter) {
	q.put(w)
	if w.complete() && w.Signature != nil {
		q.ready = append(q.ready, w)
	}
}

// put adds a commit, and counts the parents that it lacks.
func (q *Waiting) put(w *Waiter) {
	q.commits[w.ID] = w
	q.peak = max(q.peak, len(q.commits))
	q.order = append(q.order, w)
	q.size += w.size()
	delete(q.absent, w.ID)
	w.lacks = 0
	for _, p := range w.Commit.Parents {
		q.children[p.ID] = append(q.children[p.ID], w)
		if parent := q.commits[p.ID]; parent == nil && !q.applied(p.ID) {
			q.absent[p.ID] = true
			w.lacks++
		} else if parent != nil && !parent.complete() {
			w.lacks++
		}
	}
}

// completed records that a commit has become complete, and propagates that to its descendants.
func (q *Waiting) completed(w *Waiter) {
	for list := []*Waiter{w}; len(list) > 0; {
		w := list[len(list)-1]
		list = list[:len(list)-1]
		if w.Signature != nil {
			q.ready = append(q.ready, w)
		}
		list = append(list, q.arrived(w.ID)...)
	}
}

// arrived returns the children that become complete because a commit has, or was applied without waiting.
func (q *Waiting) arrived(id commit.ID) (complete []*Waiter) {
	delete(q.absent, id)
	for _, child := range q.children[id] {
		child.lacks--
		if child.complete() {
			complete = append(complete, child)
		}
	}
	return complete
}

// sign notes that the author of a commit has signed it as a head.
func (q *Waiting) sign(w *Waiter, s *commit.Signature) {
	w.Signature = s
	if w.complete() {
		q.ready = append(q.ready, w)
	}
}

// complete returns the signed commits that have become complete since the last call, and their waiting ancestors. Parents
// come before children, and a branch stays together.
func (q *Waiting) complete() []*Waiter {
	var list, stack []*Waiter
	q.walks++
	for _, w := range q.ready {
		if q.commits[w.ID] != w || !w.complete() {
			continue
		}
		stack = append(stack, w)
		for len(stack) > 0 {
			w := stack[len(stack)-1]
			if w.visit.walk == q.walks {
				stack = stack[:len(stack)-1]
				if !w.visit.ordered {
					w.visit.ordered, list = true, append(list, w)
				}
				continue
			}
			w.visit = visit{walk: q.walks}
			for _, p := range w.Commit.Parents {
				if parent := q.commits[p.ID]; parent != nil && parent.visit.walk != q.walks {
					stack = append(stack, parent)
				}
			}
		}
	}
	q.ready = nil
	return list
}

// Remove removes a commit, and reports whether it was waiting. Its descendants keep waiting.
func (q *Waiting) Remove(w *Waiter) bool {
	if q.commits[w.ID] != w {
		return false
	}

	delete(q.commits, w.ID)
	q.size -= w.size()
	for _, p := range w.Commit.Parents {
		siblings := slices.DeleteFunc(q.children[p.ID], func(s *Waiter) bool { return s == w })
		q.children[p.ID] = siblings
		if len(siblings) == 0 {
			delete(q.children, p.ID)
			delete(q.absent, p.ID)
		}
	}

	// An applied commit still serves its children as a parent.
	if q.applied(w.ID) {
		return true
	}
	if len(q.children[w.ID]) > 0 {
		q.absent[w.ID] = true
	}

	// Otherwise, if it was complete, its children now lack it. Each child that was complete until now passes that on to
	// its own.
	for list := []*Waiter{w}; len(list) > 0; {
		w := list[len(list)-1]
		list = list[:len(list)-1]
		if w.complete() || q.commits[w.ID] == w {
			for _, child := range q.children[w.ID] {
				child.lacks++
				if child.lacks == 1 {
					list = append(list, child)
				}
			}
		}
	}
	return true
}

// Trim drops the oldest commits beyond WaitingMax, and frees the memory of those that no longer wait.
func (q *Waiting) Trim() {
	for i := 0; q.size > WaitingMax; i++ {
		q.Remove(q.order[i])
	}
	if len(q.order) > 2*len(q.commits) {
		q.order = slices.DeleteFunc(q.order, func(w *Waiter) bool { return q.commits[w.ID] != w })
	}
	if q.peak > mapsMin && q.peak > 4*len(q.commits) { // a map never frees its capacity
		q.commits, q.children, q.absent = shrunk(q.commits), shrunk(q.children), shrunk(q.absent)
		q.order, q.peak = slices.Clone(q.order), len(q.commits)
	}
}

// shrunk returns a copy of a map without spare capacity.
func shrunk[K comparable, V any](m map[K]V) map[K]V {
	small := make(map[K]V, len(m))
	maps.Copy(small, m)
	return small
}

// Missing returns up to MissingMax parents that are neither applied nor waiting, sorted.
func (q *Waiting) Missing() []commit.ID {
	found := make(map[commit.ID]bool)
	for _, w := range q.order {
		if len(found) == min(len(q.absent), MissingMax) {
			break
		}
		if q.commits[w.ID] != w {
			continue
		}
		for _, p := range w.Commit.Parents {
			if q.absent[p.ID] && len(found) < MissingMax {
				found[p.ID] = true
			}
		}
	}
	return slices.SortedFunc(maps.Keys(found), commit.ID.Compare)
}
