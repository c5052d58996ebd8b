package meshsync

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/internal/presence"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// SetPresence publishes the state of one of this device's sessions. Nil ends it.
func (d *Doc) SetPresence(session string, state []byte) error {
	return d.mesh.sessions.Set(d, session, state)
}

// Presences returns the sessions, and a channel that is closed when they may have changed.
func (d *Doc) Presences() ([]presence.Entry, <-chan struct{}) { return d.mesh.sessions.List(d) }

// offer queues a frame of presence for a member, unless its link is slow. Presence must not crowd out news.
func (m *Mesh) offer(to commit.Author, frame []byte) bool {
	s := &m.partners
	s.mu.Lock()
	p := s.all[to]
	free := p != nil && len(p.feed.backlog) < presenceBacklogMax
	s.mu.Unlock()
	if free {
		m.queueFrame(to, frame, false)
	}
	return free
}

// regroupPresence ends the presence of members that have left, and asks the neighbours for that of new ones, which was
// ignored until now.
func (d *Doc) regroupPresence(circle *mesh.Circle, neighbours []*partner) {
	d.mesh.sessions.Regroup(d)
	request := (&wire.Presence{Topic: wire.Topic(d.id)}).Frame()
	for _, p := range neighbours {
		if circle.Reads(p.author) {
			d.mesh.offer(p.author, request)
		}
	}
}

// presenceAudience returns the members that get a document's presence: see partners.audience.
func (m *Mesh) presenceAudience(c *mesh.Circle, everyone bool) (list []commit.Author) {
	for _, p := range m.partners.audience(c, everyone) {
		list = append(list, p.author)
	}
	return list
}
