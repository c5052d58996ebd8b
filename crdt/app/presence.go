package app

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// renewal is the interval at which a session is refreshed. One refresh may be lost.
const renewal = replica.PresenceLife / 3

// Session shows a state of type P, such as a name and a cursor, to the members that are online. The state travels as
// JSON of up to 4 KiB, and is never stored. It is safe for concurrent use.
type Session[P any] struct {
	doc   *replica.Doc
	id    string
	end   context.CancelFunc
	ended chan struct{}

	mu    sync.Mutex
	state []byte // nil once the session has ended
}

// Enter starts a session, which lasts until Close or the end of ctx. If the device falls silent instead, the session is
// gone for all members within 15 seconds.
func Enter[P, T any](ctx context.Context, d *Doc[T], state P) (*Session[P], error) {
	s := &Session[P]{doc: d.doc, id: docvalue.NewID(), ended: make(chan struct{}), state: []byte{}}
	if err := s.Set(ctx, state); err != nil {
		return nil, err
	}
	ctx, s.end = context.WithCancel(ctx)
	go s.renew(ctx, d.trees.Done())
	return s, nil
}

// Close ends the session.
func (s *Session[P]) Close() {
	s.end()
	<-s.ended
}

// ID returns the session's ID, as in [Presence].
func (s *Session[P]) ID() string { return s.id }

// Set replaces the state. Members may miss a state that is soon replaced.
func (s *Session[P]) Set(ctx context.Context, state P) error {
	data, err := json.Marshal(state)
	if err != nil {
		return fmt.Errorf("set presence: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == nil {
		return fmt.Errorf("set presence: the session has ended: %w", ErrClosed)
	}
	if err = s.doc.SetPresence(ctx, s.id, data); err == nil {
		s.state = data
	}
	return err
}

func (s *Session[P]) renew(ctx context.Context, closed <-chan struct{}) {
	defer close(s.ended)
	ticker := time.NewTicker(renewal)
	defer ticker.Stop()
	for present := true; present; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			present = false
		case <-closed:
			present = false
		}
		s.mu.Lock()
		if !present {
			s.state = nil
		}
		_ = s.doc.SetPresence(context.WithoutCancel(ctx), s.id, s.state) // after a failure the session lapses
		s.mu.Unlock()
	}
}

// Presence is the state of one session.
type Presence[P any] struct {
	Member  string `json:"member"` // as in [Member]
	Device  string `json:"device"`
	Session string `json:"session"`
	Local   bool   `json:"local,omitempty"` // it is of this device
	State   P      `json:"state"`           // fields of the wrong type are zero
}

// Presences yields the sessions of all members, at once and after every change, until ctx ends.
func Presences[P, T any](ctx context.Context, d *Doc[T]) iter.Seq2[[]Presence[P], error] {
	return func(yield func([]Presence[P], error) bool) {
		for all, err := range d.doc.Presences(ctx) {
			list := make([]Presence[P], len(all))
			for i, p := range all {
				list[i] = Presence[P]{Member: p.Person.String(), Device: p.Device.String(), Session: p.Session, Local: p.Local}
				_ = json.Unmarshal(p.State, &list[i].State) // another version of the app must not hide the others
			}
			if !yield(list, err) {
				return
			}
		}
	}
}
