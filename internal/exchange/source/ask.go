package source

import (
	"fmt"
	"time"
)

const (
	// A cancel has at least cancelTime and cancelTrips round trips to be answered, and up to
	// cancelTimeMax while the peer is heard from.
	cancelTime    = 250 * time.Millisecond
	cancelTrips   = 3
	cancelTimeMax = 2 * time.Second
	// A block that is said to be on its way has at least comingTime to arrive, and comingFactor times
	// its expected duration.
	comingTime   = time.Second
	comingFactor = 3
)

// AskState is how far a request has come.
type AskState uint8

// The states of an ask.
const (
	Sent       AskState = iota // requested
	Cancelling                 // cancelled; the peer has not answered that
	Coming                     // cancelled too late; the block is on its way
)

// Ask is a request for one block. It starts as Sent.
type Ask struct {
	Size  int // estimated bytes
	Since time.Time

	state       AskState
	cancelledAt time.Time
	deadline    time.Time
}

// IsCancelled reports whether the ask is Cancelling or Coming.
func (a *Ask) IsCancelled() bool { return a.state != Sent }

// Deadline returns when Expired should be called for a cancelled ask.
func (a *Ask) Deadline() time.Time { return a.deadline }

// BecomeCancelling records that a cancel goes to s.
func (a *Ask) BecomeCancelling(now time.Time, s *Source) {
	a.state, a.cancelledAt = Cancelling, now
	a.deadline = now.Add(max(cancelTime, cancelTrips*s.Window.RTT))
}

// BecomeComing records that s has answered "too late". That means nothing without a cancel.
func (a *Ask) BecomeComing(now time.Time, s *Source) {
	if a.IsCancelled() {
		a.state, a.deadline = Coming, now.Add(max(comingTime, comingFactor*s.Finish(0)))
	}
}

// Expired reports whether a cancelled ask should be given up. It first extends the deadline if s
// is still sending the block, or is alive and may have other things to say first.
func (a *Ask) Expired(now time.Time, s *Source) bool {
	switch a.state {
	case Sent:
		return false
	case Coming:
		if at := s.progressAt.Add(comingTime); s.Partial > 0 && at.After(a.deadline) {
			a.deadline = at
		}
	case Cancelling:
		if !now.Before(a.deadline) && s.heardAt.After(a.cancelledAt) && now.Sub(a.cancelledAt) < cancelTimeMax {
			a.deadline = now.Add(cancelTime)
		}
	}
	return !now.Before(a.deadline)
}

// Check returns an error if an invariant of the package is broken.
func (a *Ask) Check() error {
	if a.IsCancelled() == a.deadline.IsZero() {
		return fmt.Errorf("source 3: ask in state %d has deadline %v", a.state, a.deadline)
	}
	return nil
}
