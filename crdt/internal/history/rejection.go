package history

import (
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Rejection is a commit or head that every replica refuses, and the reason.
type Rejection struct {
	ID  commit.ID
	Err error
}

// Reject drops a commit and those that wait for it, and appends them to rejected.
func (q *Waiting) Reject(rejected []Rejection, w *Waiter, err error) []Rejection {
	list := []*Waiter{w}
	for len(list) > 0 {
		w := list[len(list)-1]
		list = list[:len(list)-1]
		if !q.Remove(w) {
			continue
		}
		rejected = append(rejected, Rejection{w.ID, fmt.Errorf("commit %s: %w", w.ID, err)})
		cause := ErrInvalid
		if errors.Is(err, ErrBeforeHorizon) {
			cause = ErrBeforeHorizon
		}
		err = fmt.Errorf("an ancestor was rejected: %w", cause)
		list = append(list, q.children[w.ID]...)
	}
	return rejected
}

// RejectChildren is Reject for the commits that wait for one before the horizon, which never waits itself.
func (q *Waiting) RejectChildren(rejected []Rejection, parent commit.ID) []Rejection {
	for _, w := range slices.Clone(q.children[parent]) {
		rejected = q.Reject(rejected, w, ErrBeforeHorizon)
	}
	return rejected
}

// DropCompacted drops the commits that a history which was just compacted can no longer take.
func (q *Waiting) DropCompacted(h *History) {
	for _, w := range slices.Clone(q.order) {
		if h.IsDropped(w.Commit.Gen) {
			q.Reject(nil, w, ErrBeforeHorizon)
		}
	}
}
