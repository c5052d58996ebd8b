package replica

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/internal/presence"
	"github.com/p2pnode/p2pnode/crdt/wire"
)

// rooms are the documents that have had presence since Open.
type rooms struct {
	mu     sync.Mutex // guards the following; no other lock is taken under it
	all    map[*Doc]*room
	active map[*room]bool // those with a current record
}

// room drives the presence of one document by a timer. An idle one has no timer running, and never loads the document.
type room struct {
	doc *Doc

	mu      sync.Mutex // guards the following; the document's locks are not taken under it
	state   *presence.Room
	circle  *mesh.Circle // whose readers state has
	timer   *time.Timer
	stepped chan struct{} // closed by the next step
}

func (s *rooms) init() { s.all, s.active = make(map[*Doc]*room), make(map[*room]bool) }

// find returns a document's room, or nil.
func (s *rooms) find(d *Doc) *room {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[d]
}

// remove ends the sessions in a document that is being forgotten, while its members are still known.
func (s *rooms) remove(d *Doc) {
	if m := s.find(d); m != nil {
		m.leave()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.active, s.all[d])
	delete(s.all, d)
}

func (s *rooms) setActive(m *room, active bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if active && s.all[m.doc] == m {
		s.active[m] = true
	} else {
		delete(s.active, m)
	}
}

func (s *rooms) listActive() []*room {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.active))
}

// refresh has all rooms with presence take a step, since the partners have changed.
func (s *rooms) refresh() {
	for _, m := range s.listActive() {
		m.touch(func(*presence.Room) {})
	}
}

// greet has a member sent all presence again.
func (s *rooms) greet(a commit.Author) {
	for _, m := range s.listActive() {
		m.touch(func(r *presence.Room) { r.Greet(a) })
	}
}

// leave ends the sessions of this device at once, so that members need not wait for them to lapse.
func (s *rooms) leave() {
	for _, m := range s.listActive() {
		m.leave()
	}
}

// room returns the document's room, which it adds if necessary.
func (d *Doc) room() *room {
	s := &d.replica.rooms
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.all[d]
	if m == nil {
		m = &room{doc: d, state: presence.NewRoom(wire.Topic(d.id), d.replica.o.Key), stepped: make(chan struct{})}
		if !d.forgotten() {
			s.all[d] = m
		}
	}
	return m
}

// change calls f with the state, and schedules a step.
func (m *room) change(f func(*presence.Room) error) (err error) {
	m.touch(func(r *presence.Room) { err = f(r) })
	return err
}

// touch is change for a function that cannot fail.
func (m *room) touch(f func(*presence.Room)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.followCircle()
	f(m.state)
	m.schedule(m.state.Due())
}

// followCircle tells the state of a change of members. mu is held.
func (m *room) followCircle() {
	if c := m.doc.circle(); c != m.circle && c != nil {
		m.circle = c
		m.state.SetReaders(c.Readers())
	}
}

func (m *room) schedule(at time.Time) {
	m.doc.replica.rooms.setActive(m, true)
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
	r := m.doc.replica
	m.followCircle()
	var peers []commit.Author
	if r.Online() {
		for _, p := range r.partners.audience(m.circle, m.state.Publishes()) {
			peers = append(peers, p.author)
		}
	}
	if next := m.state.Step(time.Now(), peers, r.offer); next.IsZero() || m.doc.alive() != nil {
		r.rooms.setActive(m, false)
	} else {
		m.schedule(next)
	}
	close(m.stepped)
	m.stepped = make(chan struct{})
}

// list returns the sessions, and a channel that is closed when they may have changed.
func (m *room) list() ([]presence.Entry, <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.followCircle()
	r, entries := m.doc.replica, m.state.List(time.Now())
	if !r.Online() {
		entries = slices.DeleteFunc(entries, func(e presence.Entry) bool { return e.Device != r.author })
	}
	return entries, m.stepped
}

// offer queues a frame of presence for a member, unless its link is slow. Presence must not crowd out news.
func (r *Replica) offer(to commit.Author, frame []byte) bool {
	s := &r.partners
	s.mu.Lock()
	p := s.all[to]
	free := p != nil && len(p.feed.backlog) < presenceBacklogMax
	s.mu.Unlock()
	if free {
		r.post(p, frame, false)
	}
	return free
}

// hearPresence takes a frame from a peer's feed.
func (d *Doc) hearPresence(from peer.ID, p wire.Presence) {
	a, err := authorOf(from)
	if err != nil || !d.circle().Reads(a) {
		return
	}
	if p.Seq == 0 {
		if m := d.replica.rooms.find(d); m != nil {
			m.touch(func(r *presence.Room) { r.Greet(a) })
		}
	} else if d.room().change(func(r *presence.Room) error { return r.Hear(time.Now(), a, p) }) != nil {
		d.replica.o.Judge.Report(from, FaultMalformed)
	}
}

// regroupPresence ends the presence of members that have left, and asks the neighbours for that of new ones, which was
// ignored until now.
func (d *Doc) regroupPresence(circle *mesh.Circle, neighbours []*partner) {
	if m := d.replica.rooms.find(d); m != nil {
		m.touch(func(*presence.Room) {})
	}
	request := (&wire.Presence{Topic: wire.Topic(d.id)}).Frame()
	for _, p := range neighbours {
		if circle.Reads(p.author) {
			d.replica.offer(p.author, request)
		}
	}
}
