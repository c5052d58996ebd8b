package meshsync

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// audienceMax is the number of peers that get one piece of news from this node. A member has about nine neighbours;
	// only an author and a hub, through which others connect, reach more.
	audienceMax = 64
	// workersMax is the number of background pulls from one peer. It leaves a slot for other peers.
	workersMax = syncer.PullsMax - 1
	// planPause is the shortest time between two choices of neighbours, each of which looks at all circles.
	planPause = 100 * time.Millisecond
)

// partners are the connected members of private documents.
type partners struct {
	wake      chan struct{} // a token when members or connections have changed
	alone     atomic.Bool   // the host had no connection when dials were last planned
	restarted atomic.Bool   // the replica has been offline since then

	mu       sync.Mutex // guards the following, and the fields of each partner; no other lock is taken under it
	all      map[commit.Author]*partner
	urgent   map[*mesh.Circle]bool // circles with an edit that has missed a neighbour
	lastNews time.Time             // when news was last queued

	sourcesChanged bool
}

// partner is a connected member. An idle one has no goroutine but the reader of its feed.
type partner struct {
	id     peer.ID
	author commit.Author

	tasks   map[*Doc]pullTask
	workers int
	feed    feed
	comparison
	forwarding
}

// pullTask is a queued pull. It is skipped if by its turn the document has the heads, or the partner's digest.
type pullTask struct {
	heads []commit.ID
	seen  mesh.Difference // the difference that a comparison has found, or zero
	done  chan error      // gets the result; nil or buffered

	notBefore time.Time // the heads may be on their way until then
}

func (s *partners) init() {
	s.wake, s.all, s.urgent = make(chan struct{}, 1), make(map[commit.Author]*partner), make(map[*mesh.Circle]bool)
}

// reset forgets all partners, once their goroutines have ended.
func (s *partners) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.all {
		p.feed.close()
	}
	clear(s.all)
}

// restart makes a comparison with each partner due at once, and a dial of each absent neighbour.
func (s *partners) restart() {
	s.restarted.Store(true)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.all {
		p.restart()
	}
	notify.Send(s.wake)
}

// get returns the partner for a peer, which it adds if necessary, or nil for a key that no member can have. mu is held.
func (s *partners) get(id peer.ID) *partner {
	a, err := roster.Device(id)
	if err != nil {
		return nil
	}
	return s.of(a)
}

// of is get for a device. mu is held.
func (s *partners) of(a commit.Author) *partner {
	if s.all[a] == nil {
		s.all[a] = &partner{id: roster.Peer(a), author: a}
		notify.Send(s.wake)
	}
	return s.all[a]
}

// audience returns the partners that get news of a document: this node's neighbours, and then those that have picked it
// as theirs. If everyone is set, the other connected members follow, up to audienceMax. Other members also stand in for
// silent neighbours.
func (s *partners) audience(c *mesh.Circle, everyone bool) (list []*partner) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range c.Neighbours(func(a commit.Author) bool { return s.all[a] != nil }) {
		list = append(list, s.all[a])
	}
	if slices.ContainsFunc(list, func(p *partner) bool { return p.silent }) {
		for _, a := range c.Neighbours(func(a commit.Author) bool { return s.all[a] != nil && !s.all[a].silent }) {
			if !slices.Contains(list, s.all[a]) {
				list = append(list, s.all[a])
			}
		}
	}
	now, chosen := time.Now(), len(list)
	for _, wanted := range []bool{true, false} {
		for a, p := range s.all {
			eligible := p.subscribed(now) == wanted && (wanted || everyone)
			if eligible && len(list) < audienceMax && c.Has(a) && !slices.Contains(list[:chosen], p) {
				list = append(list, p)
			}
		}
	}
	return list
}

// Run keeps track of the connected members, compares documents with the neighbours among them, and dials missing
// ones, until ctx ends. Then it flushes the last news.
func (m *Mesh) Run(ctx context.Context) {
	defer m.flushNews()
	notice := &network.NotifyBundle{
		ConnectedF:    func(_ network.Network, c network.Conn) { m.noteConnection(c.RemotePeer(), true) },
		DisconnectedF: func(_ network.Network, c network.Conn) { m.noteConnection(c.RemotePeer(), false) },
	}
	m.o.Station.Host.Network().Notify(notice)
	defer m.o.Station.Host.Network().StopNotify(notice)
	dialler := newDialler(m)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.partners.wake:
		case <-timer.C:
		}
		if !m.o.Station.Online() {
			continue // SetOnline wakes it
		}
		began := time.Now()
		online := m.refreshPartners()
		m.sessions.Refresh()
		m.reviewSources()
		next := m.compareDue(m.neighbours(online))
		timer.Reset(min(time.Until(next), dialler.dialDue(online)))
		backoff.Sleep(ctx, max(planPause, 10*time.Since(began)))
	}
}

// neighbours picks among the connected members for all documents, with stand-ins for the silent ones.
func (m *Mesh) neighbours(online map[commit.Author]bool) map[commit.Author]bool {
	silent := make(map[commit.Author]bool)
	m.partners.mu.Lock()
	for a, p := range m.partners.all {
		if p.silent {
			silent[a] = true
		}
	}
	m.partners.mu.Unlock()
	return withTable(m, func(t *mesh.Table) map[commit.Author]bool {
		all := t.Neighbours(func(a commit.Author) bool { return online[a] })
		if len(silent) > 0 {
			maps.Copy(all, t.Neighbours(func(a commit.Author) bool { return online[a] && !silent[a] }))
		}
		return all
	})
}

// noteConnection wakes Run when a member connects or disconnects. A new connection makes a comparison due, since news
// may have been lost on an earlier one.
func (m *Mesh) noteConnection(id peer.ID, opened bool) {
	s := &m.partners
	if a, err := roster.Device(id); err != nil || !m.Knows(a) {
		if s.alone.Load() {
			notify.Send(s.wake)
		}
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if opened {
		p := s.get(id)
		p.restart()
		p.forgetSources() // it may have come back with another release
	}
	notify.Send(s.wake)
}

// refreshPartners adds the connected members as partners, and removes idle partners that have disconnected. It returns
// the connected members.
func (m *Mesh) refreshPartners() map[commit.Author]bool {
	h, online := m.o.Station.Host, make(map[commit.Author]bool)
	var ids []peer.ID
	for _, id := range h.Network().Peers() {
		if a, err := roster.Device(id); err == nil && m.Knows(a) && redial.Connected(h, id) {
			online[a] = true
			ids = append(ids, id)
		}
	}
	s := &m.partners
	var gone []*partner
	s.mu.Lock()
	for _, id := range ids {
		s.get(id)
	}
	for a, p := range s.all {
		if !online[a] && p.workers == 0 && !p.comparing && !p.feed.busy {
			delete(s.all, a)
			gone = append(gone, p)
		}
	}
	s.mu.Unlock()
	for _, p := range gone {
		p.feed.close()
		h.ConnManager().Unprotect(p.id, neighbourTag)
	}
	return online
}

// queue schedules a pull of a document from a peer. A peer has at most one task for each document.
func (m *Mesh) queue(from peer.ID, d *Doc, e pullTask) {
	s := &m.partners
	s.mu.Lock()
	p := s.get(from)
	if p == nil {
		s.mu.Unlock()
		return
	}

	if old, ok := p.tasks[d]; ok {
		if e.done == nil {
			e.done = old.done
		}
		if !slices.Equal(old.heads, e.heads) {
			e.heads, e.seen = joinHeads(old.heads, e.heads), mesh.Difference{}
		}
		if old.notBefore.Before(e.notBefore) {
			e.notBefore = old.notBefore
		}
	}
	if p.tasks == nil {
		p.tasks = make(map[*Doc]pullTask)
	}
	p.tasks[d] = e

	// Start another worker if the peer may have one. If Run has ended, none starts, and the tasks are dropped.
	more := p.workers < workersMax
	if more {
		p.workers++
	}
	s.mu.Unlock()
	if more && !m.o.Station.Background(func(ctx context.Context) { m.pullWorker(ctx, p) }) {
		s.mu.Lock()
		defer s.mu.Unlock()
		p.workers--
		p.tasks = nil
	}
}

// joinHeads returns the heads of one pull that serves two tasks. With none it is never skipped.
func joinHeads(a, b []commit.ID) []commit.ID {
	if len(a) == 0 || len(b) == 0 || len(a)+len(b) > wire.HeadsMax {
		return nil
	}
	return slices.Concat(a, b)
}

// next removes and returns one of a partner's tasks. If there is none, or stop is set, it retires the calling worker
// and returns a nil document.
func (s *partners) next(p *partner, stop bool) (*Doc, pullTask) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !stop {
		for d, e := range p.tasks {
			delete(p.tasks, d)
			return d, e
		}
	}
	p.tasks = nil
	p.workers--
	return nil, pullTask{}
}

// pullWorker runs a partner's tasks. The next comparison finds those again that are left when the peer disconnects.
func (m *Mesh) pullWorker(ctx context.Context, p *partner) {
	for {
		d, e := m.partners.next(p, ctx.Err() != nil || !redial.Connected(m.o.Station.Host, p.id))
		if d == nil {
			return
		}
		if wait := time.Until(e.notBefore); wait > 0 {
			backoff.Sleep(ctx, wait)
		}
		before := d.digest()
		err := retry.Do(ctx, m.o.Interval, station.IsBusy, func() error { return d.runPull(ctx, p.id, e) })
		if e.done != nil {
			e.done <- err
		}
		if err != nil && ctx.Err() == nil {
			m.o.Set.Counts.Failed.Add(1)
			m.o.Set.Log.Debug("pull document", "doc", d.id, "peer", p.id, "err", err)
		}
		if err == nil && e.seen != (mesh.Difference{}) && e.seen.Theirs == (wire.Digest{}) {
			m.partners.compareSoon(p.author) // it has just learnt of this device: see dropShunned
		}
		if e.seen != (mesh.Difference{}) && before == d.digest() {
			m.noteFruitless(p, d, e.seen, err)
		}
	}
}

// runPull pulls, unless another peer has supplied the commits meanwhile. To allow that check, the tasks of one document
// run one at a time.
func (d *Doc) runPull(ctx context.Context, from peer.ID, e pullTask) error {
	if err := d.pulling.Take(ctx); err != nil {
		return err
	}
	defer d.pulling.Unlock()
	if e.seen.Theirs != (wire.Digest{}) && e.seen.Theirs == d.digest() {
		return nil
	}
	has, err := d.stored.Has(ctx, e.heads...)
	if err != nil {
		return err
	}
	if len(e.heads) > 0 && has {
		return nil
	}
	if e.seen != (mesh.Difference{}) && e.seen.Theirs == (wire.Digest{}) && d.wouldBeListed(ctx, from) {
		return d.mesh.o.Station.Refusal(from, wire.Unknown)
	}
	_, err = d.carrier.Pull(NoDial(ctx), from)
	return err
}

// wouldBeListed reports whether a member's copy of a workspace's document would name this device. If the member lists none,
// it lacks the document then. A pull would prove this device's role to it in vain, for each page that it has yet to fetch.
// Outside of a workspace that pull is needed, since its refusal is how a device learns of its removal.
func (d *Doc) wouldBeListed(ctx context.Context, at peer.ID) bool {
	member, err := roster.Device(at)
	if err != nil || !d.isRestricted() {
		return false
	}
	precedes, err := stored.Query(ctx, d.stored, func(s *stored.State) bool { return roster.Precedes(s.Core, d.mesh.o.Set.Author, member) })
	return err == nil && precedes
}

// AnnounceSoon schedules a pull from each neighbour. The pull names this node's heads, so a neighbour that lacks them
// pulls in turn.
func (d *Doc) AnnounceSoon() {
	for _, p := range d.mesh.partners.audience(d.Circle(), false) {
		d.PullSoon(p.id)
	}
}

// PullSoon schedules a pull from a peer.
func (d *Doc) PullSoon(from peer.ID) { d.mesh.queue(from, d, pullTask{}) }

// PullHeads schedules a pull from a peer that has these heads. The channel gets the result, unless the pull is dropped
// because the peer has gone or a later call has replaced it.
func (d *Doc) PullHeads(from peer.ID, heads []commit.ID) <-chan error {
	done := make(chan error, 1)
	d.mesh.queue(from, d, pullTask{heads: heads, done: done})
	return done
}

// Audience returns the connected members of a circle that get its news.
func (m *Mesh) Audience(c *mesh.Circle) (list []peer.ID) {
	for _, p := range m.partners.audience(c, false) {
		list = append(list, p.id)
	}
	return list
}
