package keeper

import (
	"maps"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
)

// A backlog holds those attachments of a kept document that are not known to be complete, so that one more costs the
// same at any count. The Server's mu guards it.
type backlog struct {
	attempts map[cid.Cid]*fetchAttempt
	fresh    []cid.Cid // never tried, so they go first
	again    []cid.Cid // due for another attempt

	// All of a document's attachments are compared with its account at first, and again whenever some are released.
	auditsDue, auditsDone int

	retry    time.Time     // attempts that began before it are repeated
	requeued time.Time     // the retry that the queues reflect
	progress chan struct{} // closed when an attempt ends; nil without a waiter
}

// fetchAttempt is the latest fetch of an incomplete attachment.
type fetchAttempt struct {
	state fetchState
	began time.Time
}

type fetchState int

const (
	fetchQueued fetchState = iota
	fetchRunning
	fetchEnded    // worth repeating when a member is there
	fetchFailed   // repeated only after a member has heard of the failure
	fetchComplete // it leaves the backlog
)

func newBacklog() *backlog { return &backlog{attempts: make(map[cid.Cid]*fetchAttempt), auditsDue: 1} }

func (b *backlog) isAudited() bool { return b.auditsDone == b.auditsDue }

// add queues an attachment, unless the backlog has it.
func (b *backlog) add(root cid.Cid) {
	if b.attempts[root] == nil {
		b.attempts[root] = new(fetchAttempt)
		b.fresh = append(b.fresh, root)
	}
}

// keepOnly drops the attachments that the document no longer lists. Refused ones may fit afterwards.
func (b *backlog) keepOnly(roots []cid.Cid, now time.Time) {
	listed := make(map[cid.Cid]bool, len(roots))
	for _, root := range roots {
		listed[root] = true
	}
	maps.DeleteFunc(b.attempts, func(root cid.Cid, _ *fetchAttempt) bool { return !listed[root] })
	b.auditsDue++
	b.retry = now
}

// next returns the attachment to fetch now, and counts it as running. Each is tried once in any case, since its blocks
// may be here already, and again only while a member attends.
func (b *backlog) next(attended bool, now time.Time) (root cid.Cid, ok bool) {
	for {
		switch {
		case len(b.fresh) > 0:
			root, b.fresh = b.fresh[0], b.fresh[1:]
		case attended && len(b.again) > 0:
			root, b.again = b.again[0], b.again[1:]
		case attended && b.retry.After(b.requeued):
			b.requeue()
			continue
		default:
			return cid.Undef, false
		}
		if a := b.attempts[root]; a != nil && a.state == fetchQueued {
			*a = fetchAttempt{fetchRunning, now}
			return root, true
		}
	}
}

// requeue queues the attempts that are to be repeated, the oldest first.
func (b *backlog) requeue() {
	for root, a := range b.attempts {
		if a.state == fetchEnded && a.began.Before(b.retry) {
			a.state = fetchQueued
			b.again = append(b.again, root)
		}
	}
	slices.SortFunc(b.again, func(x, y cid.Cid) int { return b.attempts[x].began.Compare(b.attempts[y].began) })
	b.requeued = b.retry
}

// end records the outcome of an attempt.
func (b *backlog) end(root cid.Cid, state fetchState) {
	switch a := b.attempts[root]; {
	case a == nil:
		b.auditsDue++ // it may have been charged after its release
	case state == fetchComplete:
		delete(b.attempts, root)
	case state == fetchEnded && a.began.Before(b.requeued):
		a.state = fetchQueued
		b.again = append(b.again, root)
	default:
		a.state = state
	}
}
