package meshsync

import (
	"bufio"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

const (
	// backlogMax is how many bytes of news wait for one peer. Beyond it news is dropped, and a comparison follows.
	backlogMax = 256 << 10
	// presenceBacklogMax is the backlog in bytes from which presence is not queued. It then waits in package sessions,
	// where newer states replace it.
	presenceBacklogMax = 32 << 10
	// newsTimeout is how long a busy document may hold up the news of others in a feed. After that it is pulled later.
	newsTimeout = 2 * time.Second
	// flushPoll is how often the end of Run checks whether all news is sent.
	flushPoll = 10 * time.Millisecond
)

// feed is the stream of news to one partner, and the one from it.
type feed struct {
	backlog []byte
	busy    bool           // a goroutine writes the backlog
	probing bool           // a probe is scheduled
	out     network.Stream // nil before the first news; owned by that goroutine while busy
	in      network.Stream // nil if there is none

	lastFrame time.Time // when the last one was queued
}

// close ends the outgoing stream after the data already written. The feed must not be busy.
func (f *feed) close() {
	if f.out != nil {
		_ = f.out.Close() // the connection may be gone
	}
}

// Publish sends news of this node's commits. Without heads it sends none, and the next comparison finds the commits.
func (d *Doc) Publish(own []block.Block, heads []crdt.Head) {
	if heads != nil {
		d.Spread("", own, heads)
	}
}

// Spread sends news of commits that were just stored. from is the peer that has supplied them, or "". Each member
// does so in the order in which it stores them, so the parents of a commit have usually arrived before it.
func (d *Doc) Spread(from peer.ID, commits []block.Block, heads []crdt.Head) {
	m, circle := d.mesh, d.Circle()
	audience := m.partners.audience(circle, from == "")
	if from == "" && len(audience) < min(circle.Len(), mesh.Degree) {
		m.DialSoon(circle)
	}
	audience = slices.DeleteFunc(audience, func(p *partner) bool { return p.id == from })
	audience = d.withoutNewcomers(audience, commits)
	if len(audience) == 0 {
		return
	}
	fresh := make(map[commit.ID]bool, len(commits))
	for _, b := range commits {
		id, _ := commit.IDOf(b.Cid())
		fresh[id] = true
	}
	news := wire.News{Topic: wire.Topic(d.id)}
	for _, h := range heads {
		if fresh[h.ID] && len(news.Heads) < wire.HeadsMax {
			news.Heads = append(news.Heads, h)
		}
	}
	// A first or extended commit travels only in a bundle, which warns a peer that cannot read its version.
	needsBundle := fresh[d.id] || slices.ContainsFunc(commits, commit.IsExtended)
	if !needsBundle && len(commits) <= wire.HeadsMax && store.SizeOf(commits) <= wire.InlineMax {
		news.Blocks = commits
	}
	if from == "" {
		m.sendOwn(audience, news, len(audience) <= syncer.FewMembers)
	} else {
		d.forward(from, audience, news, commits)
	}
	m.o.Set.Counts.Announced.Add(1)
}

// notifyRemoved sends news without heads to a device that was just removed, if it is connected. The device then pulls,
// and the refusal proves the removal to it.
func (d *Doc) notifyRemoved(a commit.Author) {
	m := d.mesh
	if m.o.Station.Online() && redial.Connected(m.o.Station.Host, roster.Peer(a)) {
		m.queueFrame(a, (&wire.News{Topic: wire.Topic(d.id)}).Frame(), false)
	}
}

// KeepAlive sends a connected member news of no document until ctx ends. A member that fills a slow line with our pulls
// gets no timely answer to its probes, and would close the connection as dead if it heard nothing else. The first goes at
// once, since ordinary sync may have filled that line for seconds.
func (m *Mesh) KeepAlive(ctx context.Context, member commit.Author) {
	for isDue := true; isDue; isDue = backoff.Sleep(ctx, silence.QuietTime) {
		m.offer(member, new(wire.News).Frame())
	}
}

// queueFrame queues a frame for a device. It adds the partner if need be, since Run drops that of a removed device at
// any moment. With probe, a dead connection is found within seconds.
func (m *Mesh) queueFrame(to commit.Author, frame []byte, probe bool) {
	if !m.o.Station.Online() {
		return
	}
	s := &m.partners
	s.mu.Lock()
	p := s.of(to)

	// A full backlog drops the frame, and makes a comparison due that finds the lost news.
	if len(p.feed.backlog) < backlogMax {
		p.feed.backlog = append(p.feed.backlog, frame...)
	} else {
		p.due, p.mayDiffer = time.Time{}, true
		notify.Send(s.wake)
	}

	// A partner has at most one writer and one probe. They are claimed under the lock, and started after it.
	write := !p.feed.busy
	p.feed.busy = true
	probe = probe && !p.feed.probing
	if probe {
		p.feed.probing = true
	}
	s.lastNews = time.Now()
	p.feed.lastFrame = s.lastNews
	s.mu.Unlock()

	if write && !m.o.Station.Lingering(func(ctx context.Context) { m.drainBacklog(ctx, p) }) {
		s.mu.Lock()
		p.feed.busy, p.feed.backlog = false, nil
		s.mu.Unlock()
	}

	if probe {
		m.o.Station.Background(func(ctx context.Context) {
			due := backoff.Sleep(ctx, silence.QuietTime)
			s.mu.Lock()
			p.feed.probing = false
			s.mu.Unlock()
			if due {
				liveness.Expect(m.o.Station.Host, p.id)
			}
		})
	}
}

// drainBacklog writes a partner's backlog until it is empty. After a failure a comparison makes up for lost news.
func (m *Mesh) drainBacklog(ctx context.Context, p *partner) {
	s := &m.partners
	for {
		s.mu.Lock()
		data := p.feed.backlog
		p.feed.backlog, p.feed.busy = nil, len(data) > 0
		s.mu.Unlock()
		if len(data) == 0 {
			return
		}
		reused := p.feed.out != nil
		err := m.writeFeed(ctx, p, data)
		if err == nil {
			continue
		}
		if reused { // the old stream may have ended long ago, so try a new one
			_ = m.writeFeed(ctx, p, data)
		}
		s.compareSoon(p.author)
	}
}

// compareSoon makes up for news or a pull that a broken stream has lost.
func (s *partners) compareSoon(a commit.Author) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.all[a]; p != nil {
		s.hurry(p)
	}
}

// noteShared is compareSoon for a workspace's document that is now shared with a partner: see comparison.isFilling.
func (s *partners) noteShared(p *partner) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.shared++
	p.lastShared = time.Now()
	s.hurry(p)
}

// hurry brings a comparison forward, unless the partner's backoff runs. mu is held.
func (s *partners) hurry(p *partner) {
	p.mayDiffer = true
	if soon := time.Now().Add(syncer.AgainDelay); p.failures == 0 && soon.Before(p.due) {
		p.due = soon
		notify.Send(s.wake)
	}
}

func (m *Mesh) writeFeed(ctx context.Context, p *partner, data []byte) (err error) {
	ctx, cancel := context.WithTimeout(NoDial(ctx), stream.IdleTimeout)
	defer cancel()
	out := p.feed.out
	if out == nil {
		if out, err = m.o.Station.Host.NewStream(ctx, p.id, wire.PrivateProtocol); err != nil {
			return err
		}
		data = append([]byte{byte(wire.Feed)}, data...)
	}
	reset := func() { _ = out.Reset() } // it fails only on a stream that has ended
	defer context.AfterFunc(ctx, reset)()
	if _, err = out.Write(data); err != nil {
		reset()
		p.feed.out = nil
		return err
	}
	p.feed.out = out
	return nil
}

// flushNews waits until the last news is sent and its receivers have had syncer.LingerTime to pull, within
// syncer.FlushTimeout.
func (m *Mesh) flushNews() {
	m.sessions.Leave()
	s := &m.partners
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.all))
	s.mu.Unlock()
	for _, p := range all {
		m.sendHints(p)
	}

	for end := time.Now().Add(syncer.FlushTimeout); time.Now().Before(end); time.Sleep(flushPoll) {
		s.mu.Lock()
		busy := time.Since(s.lastNews) < syncer.LingerTime
		for _, p := range s.all {
			busy = busy || p.feed.busy
		}
		s.mu.Unlock()
		if !busy {
			return
		}
	}
}

// ServeFeed reads a stream to its end if it is a feed. It reports false if the stream holds a request instead, which it
// leaves unread.
func (m *Mesh) ServeFeed(ctx context.Context, st *stream.Stream) bool {
	var kind [1]byte
	if _, err := io.ReadFull(st, kind[:]); err != nil {
		st.Abort()
		return true
	}
	if wire.Kind(kind[0]) != wire.Feed {
		st.Unread(kind[:])
		return false
	}

	// Only a member may open a feed. It may be silent for long, so it has no deadline.
	defer st.Abort()
	from := st.Conn().RemotePeer()
	p := m.adoptFeed(from, st.Stream)
	if p == nil {
		return true
	}
	defer m.partners.endFeed(p, st.Stream)
	if st.SetReadDeadline(time.Time{}) != nil {
		return true
	}

	for in := bufio.NewReader(netpath.Reader(m.o.Station.Host, st.Stream)); ; {
		frame, err := wire.ReadFeed(in)
		if err == nil {
			err = m.takeFrame(ctx, from, frame)
		}
		if errors.Is(err, wire.ErrMalformed) || errors.Is(err, wire.ErrLimit) {
			m.o.Set.OnFault(from, fault.DocMalformed)
		}
		if err != nil {
			if err != io.EOF { // the sender notices only at its next news
				m.partners.compareSoon(p.author)
			}
			return true
		}
	}
}

// takeFrame acts on a frame of a feed. An error ends the feed.
func (m *Mesh) takeFrame(ctx context.Context, from peer.ID, frame any) error {
	switch frame := frame.(type) {
	case wire.News:
		if d := m.subjectOf(from, wire.TagOf(frame.Topic)); d != nil {
			d.applyNews(ctx, from, frame)
		}
	case wire.Edit:
		if d := m.subjectOf(from, frame.Tag); d != nil {
			return d.takeEdit(ctx, from, frame)
		}
	case wire.Hint:
		if d := m.subjectOf(from, frame.Tag); d != nil {
			d.takeHint(ctx, from, frame.ID)
		}
	case wire.Presence:
		if d := m.catalog.find(frame.Topic); d != nil && m.sessions.Hear(d, from, frame) != nil {
			m.o.Set.OnFault(from, fault.DocMalformed)
		}
	case wire.Sources:
		m.partners.takeSources(from, frame)
	case wire.Check:
		m.answerCheck(from, wire.Digest(frame))
	case wire.Mismatch:
		m.takeMismatch(from, wire.Digest(frame))
	}
	return nil
}

// subjectOf returns the document of a peer's news, and counts that. It is nil unless the peer may send any.
func (m *Mesh) subjectOf(from peer.ID, tag wire.Tag) *Doc {
	d := m.catalog.findTag(tag)
	if d == nil || (!d.IsMember(from) && !d.proven.Has(from)) {
		return nil
	}
	m.o.Set.Counts.Heard.Add(1)
	return d
}

// adoptFeed accepts a feed from a member of any document, in place of its previous one. It returns nil for a stranger.
func (m *Mesh) adoptFeed(from peer.ID, in network.Stream) *partner {
	a, err := roster.Device(from)
	if err != nil || !m.Knows(a) {
		return nil
	}

	s := &m.partners
	s.mu.Lock()
	p := s.of(a)
	old := p.feed.in
	p.feed.in = in
	p.forgetSources()
	s.reviewSourcesSoon()
	s.mu.Unlock()

	if old != nil {
		_ = old.Reset() // it has usually ended
	}
	return p
}

// endFeed forgets a partner's feed, unless another has replaced it.
func (s *partners) endFeed(p *partner, in network.Stream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.feed.in == in {
		p.feed.in = nil
		p.forgetSources()
		s.reviewSourcesSoon()
	}
}

// applyNews applies the commits that come with news, and pulls if that is not enough.
func (d *Doc) applyNews(ctx context.Context, from peer.ID, news wire.News) {
	if len(news.Heads) == 0 {
		d.PullSoon(from)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, newsTimeout)
	defer cancel()
	heads := store.IDs(news.Heads)
	var has bool
	err := d.stored.GuardPeer(ctx, from, func(ctx context.Context) (err error) {
		has, err = d.stored.Has(ctx, heads...)
		if err != nil || has || len(news.Blocks) == 0 {
			return err
		}
		if _, err = d.stored.Receive(ctx, from, news.Blocks, news.Heads); err == nil {
			has, err = d.stored.Has(ctx, heads...)
		}
		return err
	})
	if err != nil && ctx.Err() == nil {
		d.mesh.o.Set.Log.Debug("apply news", "doc", d.id, "peer", from, "err", err)
	} else if !has {
		d.mesh.queue(from, d, pullTask{heads: heads})
	}
}
