package meshsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

const (
	// subscribeRounds is for how many intervals a peer gets news after it has compared with this node. A member
	// compares only with its neighbours, so a comparison is also a subscription.
	subscribeRounds = 4
	// retryRounds is the number of comparisons after which one fruitless pull is tried again.
	retryRounds = 8
	// While documents arrive at most fillPause apart, a list of them is requested again when a fillShare-th of its length
	// has arrived.
	fillPause = 3 * time.Second
	fillShare = 2
	// neighbourTag protects the connections to neighbours from the connection manager.
	neighbourTag = "private-docs"
)

// errPulling postpones a comparison, which would list the documents that wait for a pull again.
var errPulling = errors.New("pulls from the peer are waiting")

// comparison is the state of anti-entropy with one partner.
type comparison struct {
	protected       bool // its connection has neighbourTag
	comparing       bool
	due             time.Time
	mayDiffer       bool // the next round must be a comparison, and no mere check
	failures        int  // consecutive failed comparisons
	silent          bool // it is connected but has not answered, as a replica that is offline does
	rounds          int
	subscribedUntil time.Time // it gets news until then

	lastRound  time.Time
	listed     int // documents in the last answer
	shared     int // documents that were newly shared since then
	lastShared time.Time

	// Some differences last: a member has not joined a document, has forgotten it, or was removed. They must not cost a
	// pull, or a list of documents, in every round.
	fruitless map[commit.ID]fruitless
	settled   mesh.Difference // the digests of all documents when only such differences were left
}

// fruitless is a difference that a pull has not changed.
type fruitless struct {
	mesh.Difference
	circle *mesh.Circle
}

// covers reports whether another pull would be fruitless too. If the peer lacks the document, only a change of members
// can alter that, and new commits cannot.
func (f fruitless) covers(now mesh.Difference, circle *mesh.Circle) bool {
	stillLacks := f.Theirs == (wire.Digest{}) && now.Theirs == f.Theirs
	return f.Difference == now || (stillLacks && f.circle == circle)
}

func (c *comparison) subscribed(now time.Time) bool { return now.Before(c.subscribedUntil) }

// isFilling reports whether the partner's list is not worth its bytes now, because the documents of a workspace are
// arriving by the thousand. It would name all that have yet to come. A partner that does not fill compares as usual.
func (c *comparison) isFilling(now time.Time) bool {
	return now.Sub(c.lastShared) < fillPause && c.shared < c.listed/fillShare
}

// restart makes the next comparison due at once, and clears the results of earlier ones.
func (c *comparison) restart() {
	c.due, c.mayDiffer, c.listed = time.Time{}, true, 0
	c.silent, c.fruitless, c.settled = false, nil, mesh.Difference{}
}

// compareDue protects the connections to neighbours and starts the comparisons that are due. It returns the time of the
// next one.
func (m *Mesh) compareDue(neighbours map[commit.Author]bool) time.Time {
	now, s := time.Now(), &m.partners
	next := now.Add(m.o.Interval)
	due := make(map[*partner]bool) // true if a check is enough

	// Decide under the lock, and call the connection manager and start the comparisons after it.
	s.mu.Lock()
	changed := s.chooseProtected(neighbours)
	for a, p := range s.all {
		switch {
		case !neighbours[a] || p.comparing:
		case !p.due.After(now) && p.isFilling(now) && now.Sub(p.lastRound) < m.o.Interval:
			p.due = now.Add(syncer.AgainDelay)
			next = slices.MinFunc([]time.Time{next, p.due}, time.Time.Compare)
		case !p.due.After(now):
			p.lastRound = now
			due[p] = p.mayCheck(now)
			p.comparing, p.mayDiffer = true, false
			p.due = now.Add(retry.Jitter(m.o.Interval))
		case p.due.Before(next):
			next = p.due
		}
	}
	s.mu.Unlock()

	for id, is := range changed {
		if is {
			m.o.Station.Host.ConnManager().Protect(id, neighbourTag)
		} else {
			m.o.Station.Host.ConnManager().Unprotect(id, neighbourTag)
		}
	}
	for p, onlyCheck := range due {
		m.o.Station.Background(func(ctx context.Context) { m.endComparison(p, m.runRound(ctx, p, onlyCheck)) })
	}
	return next
}

// chooseProtected marks up to mesh.ConnectionsMax neighbours as protected, and returns the changes.
// Former neighbours lose theirs first, so that new ones can take their places at once. mu is held.
func (s *partners) chooseProtected(neighbours map[commit.Author]bool) (changed map[peer.ID]bool) {
	changed = make(map[peer.ID]bool)
	protected := 0
	for a, p := range s.all {
		switch {
		case p.protected && neighbours[a]:
			protected++
		case p.protected:
			p.protected = false
			changed[p.id] = false
		}
	}

	for a, p := range s.all {
		if !p.protected && neighbours[a] && protected < mesh.ConnectionsMax {
			p.protected = true
			changed[p.id] = true
			protected++
		}
	}
	return changed
}

// endComparison records the result of a comparison. One that has failed is repeated sooner: the peer may be busy, or
// still starting.
func (m *Mesh) endComparison(p *partner, err error) {
	s := &m.partners
	s.mu.Lock()
	defer s.mu.Unlock()
	defer notify.Send(s.wake)
	p.silent = errors.Is(err, network.ErrReset)
	p.comparing = false
	if err == nil {
		p.failures = 0
		return
	}
	if again := time.Now().Add(retry.Jitter(syncer.AgainDelay << min(p.failures, 8))); again.Before(p.due) {
		p.due = again
	}
	p.failures++
}

// compare finds the documents that differ at a partner, and queues their pulls. A pull also makes the partner fetch the
// commits that it lacks.
func (m *Mesh) compare(ctx context.Context, p *partner) error {
	ctx, cancel := context.WithTimeout(NoDial(ctx), stream.Timeout)
	defer cancel()

	// The first request has one digest for all shared documents, which is enough if nothing differs.
	buckets := withTable(m, func(t *mesh.Table) []wire.Digest { return t.Digests(p.author, 1) })
	answer, listed, err := m.requestComparison(ctx, p.id, buckets)
	if err != nil {
		return err
	}
	m.rememberAddrs(ctx, p)
	if answer.All != (wire.Digest{}) { // else it would refuse a feed
		sources, _ := m.sourcesFor(p)
		m.queueFrame(p.author, sources.Frame(), false)
	}

	// There is nothing to do if the digests are equal, or differ as they did when no pull could help. Queued pulls will
	// change them, so they must end first.
	all := mesh.Difference{Mine: buckets[0], Theirs: answer.All}
	m.partners.mu.Lock()
	settled, pulling, filling := all == p.settled, len(p.tasks) > 0, p.isFilling(time.Now())
	m.partners.mu.Unlock()
	if all.Mine == all.Theirs || settled {
		return nil
	}
	if pulling {
		return errPulling
	}
	if filling {
		m.partners.compareSoon(p.author)
		return nil
	}

	// If the peer has not listed its documents, ask again with finer buckets.
	if !listed {
		buckets = withTable(m, func(t *mesh.Table) []wire.Digest { return t.Digests(p.author, t.Buckets(p.author)) })
		if answer, _, err = m.requestComparison(ctx, p.id, buckets); err != nil {
			return err
		}
	}
	m.partners.mu.Lock()
	p.listed, p.shared = len(answer.Summaries), 0
	m.partners.mu.Unlock()

	differences := withTable(m, func(t *mesh.Table) map[commit.ID]mesh.Difference {
		return t.Differences(p.author, len(buckets), answer)
	})
	m.dropShunned(ctx, differences)
	m.queueDifferences(p, all, differences)
	return nil
}

func (m *Mesh) rememberAddrs(ctx context.Context, p *partner) {
	if err := m.o.Addresses.Remember(ctx, peer.AddrInfo{ID: p.id}); err != nil {
		m.o.Set.Log.Debug("record addresses of a member", "peer", p.id, "err", err)
	}
}

// dropShunned leaves out the documents of a workspace whose index does not name this device at the partner. The partner
// would refuse their pulls until it has pulled the index, and they would stay fruitless afterwards.
func (m *Mesh) dropShunned(ctx context.Context, differences map[commit.ID]mesh.Difference) {
	lacks := func(id commit.ID) bool {
		difference, ok := differences[id]
		return ok && difference.Theirs == (wire.Digest{})
	}
	maps.DeleteFunc(differences, func(id commit.ID, _ mesh.Difference) bool { return lacks(id) && lacks(m.o.Relations.IndexOf(ctx, id)) })
}

// queueDifferences queues a pull for each difference that is not known to be fruitless.
func (m *Mesh) queueDifferences(p *partner, all mesh.Difference, differences map[commit.ID]mesh.Difference) {
	s := &m.partners
	s.mu.Lock()
	known := p.fruitless
	p.fruitless = nil
	s.mu.Unlock()
	lasting := make(map[commit.ID]fruitless)
	for id, difference := range differences {
		d := m.catalog.find(wire.Topic(id))
		if d == nil {
			continue
		}
		if f, ok := known[id]; ok && f.covers(difference, d.Circle()) {
			lasting[id] = f
		} else {
			m.queue(p.id, d, pullTask{seen: difference})
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(lasting) == len(differences) {
		p.settled = all
	}
	maps.Copy(lasting, p.fruitless) // the queued pulls may have added entries meanwhile
	p.fruitless = lasting
}

// noteFruitless records a pull that has brought nothing, unless its failure may be transient.
func (m *Mesh) noteFruitless(p *partner, d *Doc, seen mesh.Difference, err error) {
	if err != nil && !station.IsDenied(err) {
		return
	}
	circle := d.Circle()
	if seen.Theirs == (wire.Digest{}) {
		m.o.Relations.OfferAgain(d.id, p.author)
	} else if circle.Has(p.author) && !circle.Reads(p.author) {
		m.o.Relations.CheckKeeper(d.id, p.author)
	}
	m.partners.mu.Lock()
	defer m.partners.mu.Unlock()
	if p.fruitless == nil {
		p.fruitless = make(map[commit.ID]fruitless)
	}
	p.fruitless[d.id] = fruitless{seen, circle}
}

// retryFruitless repeats one fruitless pull now and then. The partner may have imported the document from before this
// device was a member, and no digest shows that.
func (m *Mesh) retryFruitless(p *partner) {
	var id commit.ID
	m.partners.mu.Lock()
	p.rounds++
	if p.rounds%retryRounds == 0 {
		for id = range p.fruitless {
			break
		}
	}
	m.partners.mu.Unlock()
	if d := m.catalog.find(wire.Topic(id)); d != nil {
		m.queue(p.id, d, pullTask{})
	}
}

// requestComparison sends digests. listed is false if the peer needs finer buckets before it lists documents.
func (m *Mesh) requestComparison(ctx context.Context, to peer.ID, buckets []wire.Digest) (c wire.Comparison, listed bool, err error) {
	defer func() { m.noteComparison(ctx, to, buckets, c, listed, err) }()
	st, status, err := m.o.Station.Exchange(ctx, to, wire.PrivateProtocol, wire.AppendCompare(nil, buckets))
	if err != nil {
		return c, false, err
	}
	defer st.Release()
	if status != wire.OK && status != wire.Unclear {
		return c, false, fmt.Errorf("compare documents: %w", m.o.Station.Refusal(to, status))
	}
	data, err := st.Rest(wire.ComparisonSizeMax)
	if err != nil {
		return c, false, err
	}
	if c, err = wire.DecodeComparison(data); err != nil {
		m.o.Set.OnFault(to, fault.DocMalformed)
	}
	return c, status == wire.OK, err
}

// AnswerCompare answers a comparison from the catalog. A stranger gets the answer of a node without documents.
func (m *Mesh) AnswerCompare(st *stream.Stream, from peer.ID, request []byte) error {
	buckets, err := wire.DecodeCompare(request)
	if err != nil {
		return err
	}
	a, _ := roster.Device(from) // the zero key is no member
	status, member := wire.OK, false
	answer := withTable(m, func(t *mesh.Table) wire.Comparison {
		c, listed := t.Answer(a, buckets)
		member = t.Knows(a)
		if !listed {
			status = wire.Unclear
		}
		return c
	})
	if member {
		m.noteRequest(a, buckets, answer)
		m.subscribe(a)
	}
	_, err = st.Write(answer.Append([]byte{byte(status)}))
	return err
}

// subscribe has news sent to a member that has compared or checked.
func (m *Mesh) subscribe(member commit.Author) {
	m.partners.mu.Lock()
	p := m.partners.of(member)
	p.subscribedUntil = time.Now().Add(subscribeRounds * m.o.Interval)
	if p.silent { // it is back
		p.silent, p.due = false, time.Time{}
		notify.Send(m.partners.wake)
	}
	m.partners.mu.Unlock()
	m.sessions.Greet(member) // a member compares when it starts, connects or goes online
}
