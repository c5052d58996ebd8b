package live

import (
	"errors"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/node"
)

const (
	// contactAgeMax is how long the publisher's last answer proves a follower up to date. It answers every 20 seconds.
	contactAgeMax = 45 * time.Second
	// heldShownMax bounds Status.Held.
	heldShownMax = 100
)

// A State sums up a Status.
type State string

// The states.
const (
	UpToDate State = "up-to-date" // all is published; or the folder has the version that the publisher has just announced
	Updating State = "updating"
	Held     State = "held"    // some files keep their previous version; or a follower is rolled back
	Unknown  State = "unknown" // the publisher does not answer, so there may be a newer version
	Failing  State = "failing" // see Status.Problem
	Ended    State = "ended"   // the ticket was withdrawn or has expired
	Paused   State = "paused"
	Stopped  State = "stopped" // no process runs the folder
)

// Status describes one end of a live folder.
type Status struct {
	State    State     `json:"state"`
	Version  string    `json:"version,omitempty"`  // the last that was published, or applied in full
	Sequence uint64    `json:"sequence,omitempty"` // of a follower's version
	Contact  time.Time `json:"contact,omitzero"`   // when the publisher last named its newest version, or the name resolved

	Held       []string `json:"held,omitempty"` // the first of the publisher's busy and unreadable paths
	HeldCount  int      `json:"held_count,omitempty"`
	Kept       string   `json:"kept,omitempty"`        // the folder with the edits that a follower has moved aside, if it has any
	RolledBack string   `json:"rolled_back,omitempty"` // the earlier version that an atomic follower shows in place of Version
	Problem    string   `json:"problem,omitempty"`
	Polling    string   `json:"polling,omitempty"` // why the folder is not watched
}

// A Board shows the Status of a running folder to other goroutines. The zero Board is ready for use.
type Board struct {
	mu      sync.Mutex // guards the following fields
	status  Status
	contact func() time.Time // nil unless a follower runs
}

// Update changes the status.
func (b *Board) Update(change func(*Status)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(&b.status)
}

// Read returns the status. It goes by the wall clock, which also counts the time that the machine has slept.
func (b *Board) Read() Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.contact == nil {
		return b.status
	}
	if at := b.contact(); !at.IsZero() {
		b.status.Contact = at.Truncate(time.Second)
	}
	s := b.status
	if s.State == UpToDate && time.Since(s.Contact) > contactAgeMax {
		s.State = Unknown
	}
	return s
}

// Fail shows an error, and reports whether it differs from the one before.
func (b *Board) Fail(err error) (isNew bool) {
	b.Update(func(s *Status) {
		isNew = s.Problem != describe(err)
		s.State = Failing
		s.Problem = describe(err)
		if errors.Is(err, ErrEnded) || errors.Is(err, node.ErrWithdrawn) || errors.Is(err, node.ErrExpired) {
			s.State = Ended
		}
	})
	return isNew
}

// showUpdating sets the state to Updating, unless a problem is shown: that stays visible during a retry.
func (b *Board) showUpdating() {
	b.Update(func(s *Status) {
		if s.Problem == "" {
			s.State = Updating
		}
	})
}

// showPolling shows why a folder is polled, and tells the user when that changes.
func (b *Board) showPolling(why string, note func(format string, args ...any)) {
	var before string
	b.Update(func(s *Status) { before, s.Polling = s.Polling, why })
	switch why {
	case before:
	case "":
		note("watching for changes again")
	default:
		note("polling for changes: %s", why)
	}
}

// setContact sets the source of Status.Contact, after saving the last value of the previous source.
func (b *Board) setContact(contact func() time.Time) {
	b.Read()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.contact = contact
}
