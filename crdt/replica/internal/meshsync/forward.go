package meshsync

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

// An author sends its commits to all connected members, so most forwarded copies would be duplicates. Each member therefore
// tells its partners its sources: the authors whose commits reach it directly. It gets only hints of those, and pulls a
// commit that it still lacks. That ends its trust in the author, until a commit comes from the author first again.
//
// So nobody relies on an author's word, and a member that names false sources delays only itself. A member that has a
// commit in spite of its author forwards it whole to all. This is the lazy push of Plumtree (Leitão et al., 2007).

const (
	// hintGrace is how long a hinted commit may take to come from its author, whose copy often waits for the processor.
	hintGrace = 25 * time.Millisecond
	// hintDelay is how long most hints wait, since a later one or the partner's own makes them needless. Only the next
	// partner in the ring of keys gets its hint at once.
	hintDelay = 250 * time.Millisecond
	// hintsMax is the number of hints that wait for a partner, and of its own that are remembered.
	hintsMax = 64
	// receiptPause lies between two receipts for an author. They spare it the probes of a partner that forwards nothing.
	receiptPause = silence.QuietTime * 3 / 4
)

// forwarding is what decides between a commit and a hint for one partner.
type forwarding struct {
	isTerse bool         // its present feed has named sources, so it knows the frames that 0.6.0 skips
	sources wire.Sources // its own
	told    wire.Sources // those that it has got from this node, or nil before the first
	lagging bool         // its last commit has come from another member first

	owed   map[strand]commit.ID // the hints that wait
	hinted []commit.ID          // its latest hints
}

// A strand is the commits of one author in one document. The last stands for all.
type strand struct {
	doc    *Doc
	author commit.Author
}

func (p *partner) isSource() bool { return p != nil && p.feed.in != nil && !p.lagging }

func (p *partner) hears(author commit.Author) bool {
	return p.isTerse && (p.author == author || slices.Contains(p.sources, wire.SourceOf(author)))
}

// forgetSources has a partner treated as one of 0.6.0, until it names sources again.
func (f *forwarding) forgetSources() { f.isTerse, f.sources, f.told = false, nil, nil }

// sendOwn sends news of this node's commits.
func (m *Mesh) sendOwn(audience []*partner, news wire.News, probe bool) {
	whole := news.Frame()
	short := whole
	if edit, ok := wire.EditOf(news, m.o.Set.Author); ok {
		short = edit.Frame()
	}

	for _, p := range audience {
		frame := whole
		m.partners.mu.Lock()
		if p.isTerse {
			frame = short
		}
		m.partners.mu.Unlock()
		m.queueFrame(p.author, frame, probe)
	}
}

// forward passes on the news of commits that a peer has supplied.
func (d *Doc) forward(from peer.ID, audience []*partner, news wire.News, commits []block.Block) {
	m := d.mesh
	var reached []*partner
	author, ok := soleAuthor(commits)
	if ok && len(news.Heads) == 1 {
		reached = m.partners.reachedBy(author, from, audience, len(news.Blocks) > 0)
	}

	frame := news.Frame()
	for _, p := range audience {
		if !slices.Contains(reached, p) {
			m.queueFrame(p.author, frame, false)
		}
	}
	if len(reached) == 0 {
		return
	}

	id, next := news.Heads[0].ID, nextInRing(m.o.Set.Author, reached)
	for _, p := range reached {
		if p == next || !m.oweHint(p, strand{d, author}, id) {
			m.queueFrame(p.author, d.hint(id), false)
		}
	}
}

func (d *Doc) hint(id commit.ID) []byte { return wire.Hint{Tag: d.tag(), ID: id}.Frame() }

// soleAuthor returns the author of a few commits, if they have only one.
func soleAuthor(commits []block.Block) (author commit.Author, ok bool) {
	if len(commits) > wire.HeadsMax {
		return author, false
	}
	for _, b := range commits {
		c, _, err := commit.Decode(b)
		if err != nil || (ok && c.Author != author) {
			return author, false
		}
		author, ok = c.Author, true
	}
	return author, ok
}

// reachedBy returns those partners that should have an author's commits without this node. That is none, if they have
// come here by a detour although the author is a source. Only commits that fit into news show that.
func (s *partners) reachedBy(author commit.Author, from peer.ID, audience []*partner, areInline bool) []*partner {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.all[author]; p != nil && areInline && p.lagging != (p.id != from) {
		wasSource := p.isSource()
		p.lagging = !p.lagging
		s.reviewSourcesSoon()
		if wasSource {
			return nil
		}
	}
	return slices.DeleteFunc(slices.Clone(audience), func(p *partner) bool { return !p.hears(author) })
}

// nextInRing returns the partner whose key follows a device's, or else the one with the least key.
func nextInRing(self commit.Author, list []*partner) *partner {
	side := func(p *partner) int { return bytes.Compare(self[:], p.author[:]) }
	return slices.MinFunc(list, func(a, b *partner) int {
		return cmp.Or(cmp.Compare(side(a), side(b)), bytes.Compare(a.author[:], b.author[:]))
	})
}

// oweHint schedules a hint, and reports false if there is no room for it.
func (m *Mesh) oweHint(p *partner, of strand, id commit.ID) bool {
	s := &m.partners
	s.mu.Lock()
	isFirst, hasRoom := p.owed == nil, len(p.owed) < hintsMax
	if isFirst {
		p.owed = make(map[strand]commit.ID)
	}
	if hasRoom {
		p.owed[of] = id
	}
	s.mu.Unlock()

	later := func(ctx context.Context) {
		backoff.Sleep(ctx, hintDelay)
		m.sendHints(p)
	}
	if isFirst && !m.o.Station.Background(later) {
		m.sendHints(p)
	}
	return hasRoom
}

// sendHints sends the waiting hints, but for commits that the partner has named itself.
func (m *Mesh) sendHints(p *partner) {
	m.partners.mu.Lock()
	owed := p.owed
	p.owed = nil
	maps.DeleteFunc(owed, func(_ strand, id commit.ID) bool { return slices.Contains(p.hinted, id) })
	m.partners.mu.Unlock()

	var frames []byte
	for of, id := range owed {
		if of.doc.Circle().Has(p.author) {
			frames = append(frames, of.doc.hint(id)...)
		}
	}
	if frames != nil {
		m.queueFrame(p.author, frames, false)
	}
}

// takeHint pulls a commit, unless it is here or arrives within hintGrace.
func (d *Doc) takeHint(ctx context.Context, from peer.ID, id commit.ID) {
	s := &d.mesh.partners
	s.mu.Lock()
	if p := s.get(from); p != nil {
		p.hinted = append(p.hinted[max(0, len(p.hinted)+1-hintsMax):], id)
	}
	s.mu.Unlock()

	task := pullTask{heads: []commit.ID{id}, notBefore: time.Now().Add(hintGrace)}
	ctx, cancel := context.WithTimeout(ctx, newsTimeout)
	defer cancel()
	if has, _ := d.stored.Has(ctx, id); !has { // the pull reports a lasting error
		d.mesh.queue(from, d, task)
	}
}

// acknowledge sends an author a receipt, unless it has just had a frame.
func (m *Mesh) acknowledge(author commit.Author) {
	m.partners.mu.Lock()
	p := m.partners.all[author]
	isDue := p != nil && time.Since(p.feed.lastFrame) >= receiptPause
	m.partners.mu.Unlock()
	if isDue {
		m.queueFrame(author, wire.Receipt(), false)
	}
}

// takeSources records a partner's sources.
func (s *partners) takeSources(from peer.ID, sources wire.Sources) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.get(from)
	if p == nil || p.feed.in == nil { // nothing would tell the end of this feed
		return
	}
	if !p.isTerse {
		s.reviewSourcesSoon()
	}
	p.isTerse, p.sources = true, sources
}

// reviewSourcesSoon has Run call reviewSources. mu is held.
func (s *partners) reviewSourcesSoon() {
	s.sourcesChanged = true
	notify.Send(s.wake)
}

// reviewSources tells the partners of changes in this node's sources.
func (m *Mesh) reviewSources() {
	s := &m.partners
	var terse []*partner
	s.mu.Lock()
	for _, p := range s.all {
		if s.sourcesChanged && p.isTerse {
			terse = append(terse, p)
		}
	}
	s.sourcesChanged = false
	s.mu.Unlock()

	for _, p := range terse {
		if sources, isNews := m.sourcesFor(p); isNews {
			m.queueFrame(p.author, sources.Frame(), false)
		}
	}
}

// sourcesFor returns the sources that share a document with a partner, which the caller must tell it unless they are no news.
func (m *Mesh) sourcesFor(p *partner) (sources wire.Sources, isNews bool) {
	s := &m.partners
	var all []commit.Author
	s.mu.Lock()
	for a, other := range s.all {
		if other != p && other.isSource() {
			all = append(all, a)
		}
	}
	s.mu.Unlock()

	sources = wire.Sources{}
	shared := withTable(m, func(t *mesh.Table) []commit.Author { return t.Fellows(p.author, all) })
	for _, a := range shared[:min(len(shared), wire.SourcesMax)] {
		sources = append(sources, wire.SourceOf(a))
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	isNews = p.told == nil || !slices.Equal(sources, p.told)
	p.told = sources
	return sources, isNews
}

// takeEdit applies a commit that comes from its author.
func (d *Doc) takeEdit(ctx context.Context, from peer.ID, edit wire.Edit) error {
	author, _ := roster.Device(from) // it has opened a feed
	news, err := edit.News(author)
	if err != nil {
		return err
	}
	d.mesh.acknowledge(author)
	d.applyNews(ctx, from, news)
	return nil
}
