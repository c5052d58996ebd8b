package meshsync

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// A request takes a stream of its own, and a dozen packets. So while all is well, a round of anti-entropy is only a check:
// one frame in the feed, which has an answer only if the digests differ. A comparison follows that.

// mayCheck reports whether a check can stand for the next comparison. The partner must have rounds of its own, since
// only those show that it agrees.
func (p *partner) mayCheck(now time.Time) bool {
	return p.isTerse && p.subscribed(now) && !p.mayDiffer && p.failures == 0
}

// runRound checks or compares. Each round repeats the sources, in case a broken stream has lost them.
func (m *Mesh) runRound(ctx context.Context, p *partner, onlyCheck bool) error {
	m.retryFruitless(p)
	if !onlyCheck {
		return m.compare(ctx, p)
	}

	sources, _ := m.sourcesFor(p)
	m.queueFrame(p.author, append(sources.Frame(), wire.Check(m.digestWith(p.author)).Frame()...), false)
	m.rememberAddrs(ctx, p)
	return nil
}

// digestWith returns the digest of the documents that are shared with a member.
func (m *Mesh) digestWith(member commit.Author) wire.Digest {
	return withTable(m, func(t *mesh.Table) wire.Digest { return t.Digests(member, 1)[0] })
}

// answerCheck is AnswerCompare for a check.
func (m *Mesh) answerCheck(from peer.ID, theirs wire.Digest) {
	member, _ := roster.Device(from) // it has opened a feed
	answer := wire.Comparison{All: m.digestWith(member)}
	if answer.All != theirs {
		answer.Buckets = []int{0}
		m.queueFrame(member, wire.Mismatch(answer.All).Frame(), false)
	}
	if m.Knows(member) {
		m.noteRequest(member, []wire.Digest{theirs}, answer)
		m.subscribe(member)
	}
}

// takeMismatch makes a comparison due, unless the difference has gone or is known to last.
func (m *Mesh) takeMismatch(from peer.ID, theirs wire.Digest) {
	member, _ := roster.Device(from) // it has opened a feed
	all := mesh.Difference{Mine: m.digestWith(member), Theirs: theirs}

	s := &m.partners
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.all[member]; p != nil && all.Mine != all.Theirs && all != p.settled {
		p.due, p.mayDiffer = time.Time{}, true
		notify.Send(s.wake)
	}
}
