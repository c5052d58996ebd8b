// Package sessions shares presence, such as cursors, among the members of private documents. The rules are a pure
// state machine in package presence. A [Hub] drives one such machine for each document with a timer, and hands its
// frames to the members' feeds.
//
// Invariant: presence never loads a document.
package sessions

import (
	"crypto/ed25519"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/internal/presence"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// Doc is a private document. It must be comparable, and its methods take none of the document's locks.
type Doc interface {
	ID() commit.ID
	Circle() *mesh.Circle // the other members, or nil while they are unknown
	Alive() error         // fails once the document is closed or forgotten
}

// Options connect a Hub to the members. All are required, and none may block.
type Options struct {
	Key    ed25519.PrivateKey
	Online func() bool
	// Audience returns the connected neighbours in a circle, or with everyone all its connected members.
	Audience func(c *mesh.Circle, everyone bool) []commit.Author
	// Offer queues a frame, and reports whether the member's link had capacity.
	Offer func(to commit.Author, frame []byte) bool
}

// Hub has a room for each document that has had presence. It is safe for concurrent use.
type Hub struct {
	o Options

	mu     sync.Mutex // guards the following; no other lock is taken under it
	all    map[Doc]*room
	active map[*room]bool // those with a current record
}

// room drives the presence of one document by a timer. An idle one has no timer running, and never loads the document.
type room struct {
	hub *Hub
	doc Doc

	mu      sync.Mutex // guards the following; the document's locks are not taken under it
	state   *presence.Room
	circle  *mesh.Circle // the members whose readers were last passed to state
	timer   *time.Timer
	stepped chan struct{} // closed by the next step
}

// NewHub returns a hub without sessions.
func NewHub(o Options) *Hub {
	return &Hub{o: o, all: make(map[Doc]*room), active: make(map[*room]bool)}
}

// Set publishes the state of one of this device's sessions. Nil ends it.
func (s *Hub) Set(d Doc, session string, state []byte) (err error) {
	s.room(d).touch(func(r *presence.Room) { err = r.Set(time.Now(), session, state) })
	return err
}

// Hear takes a frame from a peer's feed, and ignores it unless the peer reads the document. An error is the peer's fault.
func (s *Hub) Hear(d Doc, from peer.ID, p wire.Presence) error {
	a, err := roster.Device(from)
	if err != nil || !d.Circle().Reads(a) {
		return nil
	}
	if p.Seq != 0 {
		s.room(d).touch(func(r *presence.Room) { err = r.Hear(time.Now(), a, p) })
	} else if m := s.find(d); m != nil {
		m.touch(func(r *presence.Room) { r.Greet(a) })
	}
	return err
}

// Regroup ends the sessions of the members that have left a document.
func (s *Hub) Regroup(d Doc) {
	if m := s.find(d); m != nil {
		m.touch(func(*presence.Room) {})
	}
}

// find returns a document's room, or nil.
func (s *Hub) find(d Doc) *room {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[d]
}

// Remove ends the sessions in a document that is being forgotten, while its members are still known.
func (s *Hub) Remove(d Doc) {
	if m := s.find(d); m != nil {
		m.leave()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.active, s.all[d])
	delete(s.all, d)
}

func (s *Hub) setActive(m *room, active bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if active && s.all[m.doc] == m {
		s.active[m] = true
	} else {
		delete(s.active, m)
	}
}

func (s *Hub) listActive() []*room {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.active))
}

// Refresh schedules a step of every room with presence. Call it when the connected members have changed.
func (s *Hub) Refresh() {
	for _, m := range s.listActive() {
		m.touch(func(*presence.Room) {})
	}
}

// Greet schedules sending all presence to a member again.
func (s *Hub) Greet(a commit.Author) {
	for _, m := range s.listActive() {
		m.touch(func(r *presence.Room) { r.Greet(a) })
	}
}

// Leave ends the sessions of this device at once, so that members need not wait for them to lapse.
func (s *Hub) Leave() {
	for _, m := range s.listActive() {
		m.leave()
	}
}

// room returns the document's room, which it adds if necessary.
func (s *Hub) room(d Doc) *room {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.all[d]
	if m == nil {
		m = &room{hub: s, doc: d, state: presence.NewRoom(wire.Topic(d.ID()), s.o.Key), stepped: make(chan struct{})}
		if d.Alive() == nil {
			s.all[d] = m
		}
	}
	return m
}

// touch calls f with the state, and schedules a step.
func (m *room) touch(f func(*presence.Room)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.followCircle()
	f(m.state)
	m.schedule(m.state.Due())
}

// followCircle passes a change of members on to the state. mu is held.
func (m *room) followCircle() {
	if c := m.doc.Circle(); c != m.circle && c != nil {
		m.circle = c
		m.state.SetReaders(c.Readers())
	}
}

func (m *room) schedule(at time.Time) {
	m.hub.setActive(m, true)
	if m.timer == nil {
		m.timer = time.AfterFunc(time.Until(at), m.step)
	} else {
		m.timer.Reset(time.Until(at))
	}
}

func (m *room) leave() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state.Leave()
	m.stepLocked()
}

func (m *room) step() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stepLocked()
}

func (m *room) stepLocked() {
	m.followCircle()
	var peers []commit.Author
	if m.hub.o.Online() {
		peers = m.hub.o.Audience(m.circle, m.state.Publishes())
	}
	if next := m.state.Step(time.Now(), peers, m.hub.o.Offer); next.IsZero() || m.doc.Alive() != nil {
		m.hub.setActive(m, false)
	} else {
		m.schedule(next)
	}
	close(m.stepped)
	m.stepped = make(chan struct{})
}

// List returns the sessions, and a channel that is closed when they may have changed.
func (s *Hub) List(d Doc) ([]presence.Entry, <-chan struct{}) {
	m := s.room(d)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.followCircle()
	entries := m.state.List(time.Now())
	if !s.o.Online() {
		entries = slices.DeleteFunc(entries, func(e presence.Entry) bool { return e.Device != commit.AuthorOf(s.o.Key) })
	}
	return entries, m.stepped
}
