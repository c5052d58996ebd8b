package gossip

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/gossip/internal/discovery"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// dialTime is for how long a dial waits. TCP repeats its first packet later and later: a new
	// dial soon finds that the network is back, an old one does not.
	dialTime = 5 * time.Second
	// relocationsMax is how many peers are looked for at a time that are not where others say.
	relocationsMax = 4
	// redialPause is about how long after a member was lost it is dialled.
	redialPause = time.Second
	// rememberedPause lies between the first dials to the members of a topic that was entered, so that
	// who is in many topics first dials one of each.
	rememberedPause = 200 * time.Millisecond
)

// discoverer finds and dials the members of topics that are not connected.
type discoverer struct {
	host         host.Host
	log          *slog.Logger
	book         book
	finder       Finder // or nil
	pacer        Pacer  // or nil
	tracer       *tracer
	wake         chan struct{} // holds a token when there may be something to begin
	recordsStale atomic.Bool   // this peer was away for so long that nobody may find it any more

	relocations chan struct{} // slots
	wakePaced   chan struct{} // holds a token when a search may be postponed

	mu         sync.Mutex // guards the following
	dials      *discovery.Dials
	searches   *discovery.Searches
	postponed  []string              // topics that wait for a paced search, each once
	advertised map[topicKey]struct{} // where this peer can be found, as far as it has found out since it runs
}

func newDiscoverer(h host.Host, o Options, y *tracer) *discoverer {
	rng := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	return &discoverer{
		host: h, log: o.Logger, book: book{store: o.Store}, finder: o.Finder, tracer: y,
		wake: make(chan struct{}, 1), relocations: make(chan struct{}, relocationsMax), advertised: make(map[topicKey]struct{}),
		dials: discovery.NewDials(rng), searches: discovery.NewSearches(rng),
		pacer: o.Pacer, wakePaced: make(chan struct{}, 1),
	}
}

// run lives until ctx ends.
func (m *discoverer) run(ctx context.Context) {
	if away, err := m.book.noteRunning(ctx, time.Now()); err != nil {
		m.log.Warn("read time of last run", "err", err)
	} else if away > republishAfter {
		m.recordsStale.Store(true)
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { m.watchIdentify(ctx) })
	tasks.Go(func() { m.applyPresence(ctx) })
	tasks.Go(func() { m.withdrawLeftTopics(ctx) })
	tasks.Go(func() { m.searchPostponed(ctx) })
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.wake:
		case <-timer.C:
		}
		timer.Stop()
		if wake := m.startDue(ctx, tasks.Go); !wake.IsZero() {
			timer.Reset(time.Until(wake))
		}
	}
}

// startDue begins what is due, and returns when something is next; zero for never.
func (m *discoverer) startDue(ctx context.Context, start func(func())) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.beginDials(ctx, start)
	m.beginSearches(ctx, start)
	dial, search := m.dials.Wake(), m.searches.Wake()
	if dial.IsZero() {
		return search
	}
	if !search.IsZero() && search.Before(dial) {
		return search
	}
	return dial
}

// enter has members of a topic met from now on.
func (m *discoverer) enter(topic string) {
	m.mu.Lock()
	m.searches.Enter(time.Now(), topic)
	m.mu.Unlock()
	m.tracer.enter(topic)
	notify.Send(m.wake)
}

// leave ends that. They can still find this peer for a while, see withdrawing.
func (m *discoverer) leave(topic string) {
	m.mu.Lock()
	m.searches.Leave(topic)
	m.postponed = slices.DeleteFunc(m.postponed, func(t string) bool { return t == topic })
	m.mu.Unlock()
	m.tracer.leave(topic)
}

// scheduleDial has a peer dialled after a while, if it is not connected then: who is lost may seem to be for a moment.
func (m *discoverer) scheduleDial(p peer.ID, why discovery.Reason, after time.Duration) {
	if p == m.host.ID() {
		return
	}
	m.mu.Lock()
	m.dials.Want(time.Now(), p, why, after)
	m.mu.Unlock()
	notify.Send(m.wake)
}

func (m *discoverer) connected(p peer.ID) bool {
	return m.host.Network().Connectedness(p) == network.Connected
}

// beginDials begins the dials that are due. mu is held.
func (m *discoverer) beginDials(ctx context.Context, start func(func())) {
	for {
		p, why, ok := m.dials.Begin(time.Now())
		if !ok {
			return
		}
		if why != discovery.Heard { // else it is forgotten where they listen
			known := m.host.Peerstore()
			known.AddAddrs(p, known.Addrs(p), discovery.RedialTimeMax)
		}
		start(func() {
			reached := m.connected(p) || m.dial(ctx, p)
			if !reached && why == discovery.Heard && m.finder != nil {
				reached = m.relocate(ctx, p, searchTime)
			}
			m.mu.Lock()
			m.dials.End(time.Now(), p, reached)
			m.mu.Unlock()
			notify.Send(m.wake)
		})
	}
}

// dial tells whether a peer is connected now.
func (m *discoverer) dial(ctx context.Context, p peer.ID) bool {
	// libp2p's own backoff would come on top of ours. A forced dial skips it too, but uses no relay.
	if s, ok := m.host.Network().(*swarm.Swarm); ok {
		s.Backoff().Clear(p)
	}
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	err := m.host.Connect(ctx, peer.AddrInfo{ID: p})
	if err != nil {
		m.log.Debug("dial a member of a topic", "peer", p, "err", err)
	}
	return err == nil
}

// relocate dials a peer where it is now: others may know it from where it was before. Of many who do not answer
// few are followed, for that is a search each, and anybody can have many dialled.
func (m *discoverer) relocate(ctx context.Context, p peer.ID, limit time.Duration) bool {
	select {
	case m.relocations <- struct{}{}:
		defer func() { <-m.relocations }()
	default:
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	before := m.host.Peerstore().Addrs(p)
	found, err := m.finder.FindPeer(ctx, p)
	if err != nil || m.connected(p) {
		return err == nil
	}
	if !slices.ContainsFunc(found.Addrs, func(a ma.Multiaddr) bool { return !slices.ContainsFunc(before, a.Equal) }) {
		return false
	}
	m.host.Peerstore().AddAddrs(p, found.Addrs, heardAddrTime)
	return m.dial(ctx, p)
}

// watchIdentify hears where peers listen: what they say comes after the connection, and may come after
// the topics that they are in.
func (m *discoverer) watchIdentify(ctx context.Context) {
	events, err := m.host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		m.log.Error("watch for members of topics", "err", err) // not while the host lives
		return
	}
	defer events.Close()
	for {
		select {
		case <-ctx.Done():
			return
		case e, ok := <-events.Out():
			if !ok {
				return
			}
			m.tracer.meet(e.(event.EvtPeerIdentificationCompleted).Peer)
			if len(m.host.Network().Peers()) == 1 { // the network is back, or was not there yet
				m.mu.Lock()
				m.searches.HurryAll(time.Now())
				m.mu.Unlock()
				notify.Send(m.wake)
			}
		}
	}
}

// applyPresence follows who comes and goes, and reads and writes the book.
func (m *discoverer) applyPresence(ctx context.Context) {
	for notify.Wait(ctx, m.tracer.news) {
		news := m.tracer.takePresence()
		for _, p := range sorted(news.met) {
			m.mu.Lock()
			m.dials.Met(time.Now(), p)
			m.mu.Unlock()
			topics, info := m.tracer.sharedTopics(p), member{AddrInfo: peer.AddrInfo{ID: p, Addrs: m.addrs(p)}}
			if err := m.book.note(ctx, topics, info, m.connected); err != nil && ctx.Err() == nil {
				m.log.Info("remember a member of a topic", "peer", p, "err", err)
			}
		}
		for _, p := range sorted(news.lost) {
			m.scheduleDial(p, news.lost[p], redialPause)
		}
		m.mu.Lock()
		for _, topic := range sorted(news.emptied) {
			m.searches.Hurry(time.Now(), topic)
		}
		m.mu.Unlock()
		notify.Send(m.wake)
		for _, topic := range sorted(news.entered) {
			if err := m.dialRemembered(ctx, topic); err != nil && ctx.Err() == nil {
				m.log.Warn("load members of a topic", "err", err)
			}
		}
	}
}

// dialRemembered has those dialled who were in a topic before.
func (m *discoverer) dialRemembered(ctx context.Context, topic string) error {
	m.book.change.Lock()
	members, err := m.book.cachedMembers(ctx, topic)
	m.book.change.Unlock()
	for i, o := range members {
		if m.connected(o.ID) {
			continue
		}
		m.host.Peerstore().AddAddrs(o.ID, o.Addrs, discovery.RedialTimeMax)
		m.scheduleDial(o.ID, discovery.Missed, time.Duration(i)*rememberedPause)
	}
	return err
}

// addrs are where a peer listens, as far as is known, and first those at the address from which it is
// connected.
func (m *discoverer) addrs(p peer.ID) []ma.Multiaddr {
	addrs := m.host.Peerstore().Addrs(p)
	slices.SortFunc(addrs, func(a, b ma.Multiaddr) int { return a.Compare(b) })
	near := func(a ma.Multiaddr) int {
		ip, err := manet.ToIP(a)
		for _, c := range m.host.Network().ConnsToPeer(p) {
			if at, errAt := manet.ToIP(c.RemoteMultiaddr()); err == nil && errAt == nil && ip.Equal(at) {
				return 0
			}
		}
		return 1
	}
	slices.SortStableFunc(addrs, func(a, b ma.Multiaddr) int { return near(a) - near(b) })
	return addrs
}

// Introduce durably records a peer as a member of a topic, joined or not. While the topic is
// joined and has too few peers, that peer is sought, also after a restart. Without addresses,
// those known from a connection are used.
//
// Members also remember each other automatically, but introduced peers are evicted last.
func (g *Gossip) Introduce(ctx context.Context, topic string, who peer.AddrInfo) (err error) {
	if err := cmp.Or(checkName(topic), who.ID.Validate()); err != nil {
		return fmt.Errorf("introduce peer: %w", err)
	}
	ctx, call, err := g.admit(ctx)
	if err != nil {
		return fmt.Errorf("introduce %s: %w", who.ID, err)
	}
	defer call.End(&err)
	m, wire := g.discoverer, g.prefix+topic
	if len(who.Addrs) == 0 {
		who.Addrs = m.addrs(who.ID)
	}
	if err := m.book.note(ctx, []string{wire}, member{who, true}, m.connected); err != nil {
		return fmt.Errorf("introduce %s: %w", who.ID, err)
	}
	if m.tracer.joined(wire) {
		m.tracer.enter(wire)
	}
	return nil
}
