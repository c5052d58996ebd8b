package crdt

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
	// waiterSize is the approximate memory of a waiting commit besides its block.
	waiterSize = 512 // bytes
	// MissingMax is the limit of Report.Missing. Parents of the longest-waiting commits come first.
	MissingMax = 1024
	// mapsMin is the number of commits up to which the maps of waiting keep their capacity.
	mapsMin = 1024
)

// waiter is a commit that is not applied yet.
type waiter struct {
	id        commit.ID
	block     block.Block
	commit    *commit.Commit
	signature *commit.Signature // verified, or nil
	vouched   uint64            // a bit for each parent whose signature was verified
	lacks     int               // parents that are neither applied nor complete
	visit     visit
}

// visit is the state of a waiter during the walks of one Apply.
type visit struct {
	walk    int  // the other fields are stale unless this is waiting.walks
	ordered bool // it is on the list of waiting.proven
	listed  bool // a signature of it is in the batch
	needed  bool // an authentic commit follows it
}

// complete reports whether all ancestors are applied or waiting.
func (w *waiter) complete() bool { return w.lacks == 0 }

// vouches reports whether the signature of the i-th parent was verified.
func (w *waiter) vouches(i int) bool { return w.vouched>>i&1 != 0 }

func (w *waiter) vouch(i int) { w.vouched |= 1 << i }

// A waiter's vouched has room for all parents.
const _ = uint64(1 << (commit.ParentsMax - 1))

func (w *waiter) size() int { return w.block.Size() + waiterSize }

// waiting holds the commits that were received and are not applied yet. The cost of an Apply depends on the commits
// that it completes, and not on the others that wait.
type waiting struct {
	applied  func(commit.ID) bool
	commits  map[commit.ID]*waiter
	children map[commit.ID][]*waiter // by parent, be it waiting, applied or missing
	absent   map[commit.ID]bool      // parents that are neither applied nor here
	order    []*waiter               // in order of arrival; some no longer wait
	ready    []*waiter               // complete and signed; some do not wait any more
	size     int                     // bytes
	peak     int                     // how many commits the maps have had
	walks    int                     // calls of proven
}

func newWaiting(applied func(commit.ID) bool) waiting {
	return waiting{
		applied:  applied,
		commits:  make(map[commit.ID]*waiter),
		children: make(map[commit.ID][]*waiter),
		absent:   make(map[commit.ID]bool),
	}
}

// expect makes room for n commits at once, if none waits.
func (q *waiting) expect(n int) {
	if n > max(q.peak, mapsMin) && len(q.commits)+len(q.children) == 0 {
		q.commits, q.children, q.peak = make(map[commit.ID]*waiter, n), make(map[commit.ID][]*waiter, n), n
	}
}

// add makes a commit wait, if it does not wait already.
func (q *waiting) add(w *waiter) {
	if _, ok := q.commits[w.id]; ok {
		return
	}
	q.put(w)
	if w.complete() {
		q.completed(w)
	}
}

// requeue returns a commit that was just applied to the waiting ones. Its children have already counted it as arrived.
func (q *waiting) requeue(w *waiter) {
	q.put(w)
	if w.complete() && w.signature != nil {
		q.ready = append(q.ready, w)
	}
}

// put adds a commit, and counts the parents that it lacks.
func (q *waiting) put(w *waiter) {
	q.commits[w.id] = w
	q.peak = max(q.peak, len(q.commits))
	q.order = append(q.order, w)
	q.size += w.size()
	delete(q.absent, w.id)
	w.lacks = 0
	for _, p := range w.commit.Parents {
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
func (q *waiting) completed(w *waiter) {
	for list := []*waiter{w}; len(list) > 0; {
		w := list[len(list)-1]
		list = list[:len(list)-1]
		if w.signature != nil {
			q.ready = append(q.ready, w)
		}
		list = append(list, q.arrived(w.id)...)
	}
}

// arrived returns the children that become complete because a commit has, or was applied without waiting.
func (q *waiting) arrived(id commit.ID) (complete []*waiter) {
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
func (q *waiting) sign(w *waiter, s *commit.Signature) {
	w.signature = s
	if w.complete() {
		q.ready = append(q.ready, w)
	}
}

// proven returns the signed commits that have become complete since the last call, and their waiting ancestors. Parents
// come before children, and a branch stays together.
func (q *waiting) proven() []*waiter {
	var list, stack []*waiter
	q.walks++
	for _, w := range q.ready {
		if q.commits[w.id] != w || !w.complete() {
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
			for _, p := range w.commit.Parents {
				if parent := q.commits[p.ID]; parent != nil && parent.visit.walk != q.walks {
					stack = append(stack, parent)
				}
			}
		}
	}
	q.ready = nil
	return list
}

// remove removes a commit, and reports whether it was waiting. Its descendants keep waiting.
func (q *waiting) remove(w *waiter) bool {
	if q.commits[w.id] != w {
		return false
	}

	delete(q.commits, w.id)
	q.size -= w.size()
	for _, p := range w.commit.Parents {
		siblings := slices.DeleteFunc(q.children[p.ID], func(s *waiter) bool { return s == w })
		q.children[p.ID] = siblings
		if len(siblings) == 0 {
			delete(q.children, p.ID)
			delete(q.absent, p.ID)
		}
	}

	// An applied commit still serves its children as a parent.
	if q.applied(w.id) {
		return true
	}
	if len(q.children[w.id]) > 0 {
		q.absent[w.id] = true
	}

	// Otherwise, if it was complete, its children now lack it. Each child that was complete until now passes that on to
	// its own.
	for list := []*waiter{w}; len(list) > 0; {
		w := list[len(list)-1]
		list = list[:len(list)-1]
		if w.complete() || q.commits[w.id] == w {
			for _, child := range q.children[w.id] {
				child.lacks++
				if child.lacks == 1 {
					list = append(list, child)
				}
			}
		}
	}
	return true
}

// trim drops the oldest commits beyond WaitingMax, and frees the memory of those that no longer wait.
func (q *waiting) trim() {
	for i := 0; q.size > WaitingMax; i++ {
		q.remove(q.order[i])
	}
	if len(q.order) > 2*len(q.commits) {
		q.order = slices.DeleteFunc(q.order, func(w *waiter) bool { return q.commits[w.id] != w })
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

// missing returns up to MissingMax parents that are neither applied nor waiting, sorted.
func (q *waiting) missing() []commit.ID {
	found := make(map[commit.ID]bool)
	for _, w := range q.order {
		if len(found) == min(len(q.absent), MissingMax) {
			break
		}
		if q.commits[w.id] != w {
			continue
		}
		for _, p := range w.commit.Parents {
			if q.absent[p.ID] && len(found) < MissingMax {
				found[p.ID] = true
			}
		}
	}
	return slices.SortedFunc(maps.Keys(found), commit.ID.Compare)
}

// Waiting returns the size in bytes of the commits that await a parent or a signature. A Doc
// rebuilt from the applied commits loses them.
func (d *Doc) Waiting() int { return d.waiting.size }
