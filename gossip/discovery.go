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
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/gossip/internal/discovery"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// dialTime is the timeout of a dial. TCP backs off between its SYNs, so a new dial notices sooner than an old
	// one that the network is back.
	dialTime = 5 * time.Second
	// relocationsMax is how many unreachable peers have their addresses looked up at a time.
	relocationsMax = 4
	// redialPause is roughly the delay before a lost member is dialled.
	redialPause = time.Second
	// rememberedPause staggers the first dials to a joined topic's remembered members, so that a peer in many
	// topics first dials one member of each.
	rememberedPause = 200 * time.Millisecond
)

// discoverer finds and dials the topic members that are not connected. It drives the state machines of
// package discovery.
type discoverer struct {
	host         host.Host
	log          *slog.Logger
	book         book
	finder       Finder // or nil
	pacer        Pacer  // or nil
	tracer       *tracer
	wake         chan struct{} // holds a token when a dial or search may be due
	recordsStale atomic.Bool   // this peer was offline for so long that its provider records may have expired

	relocations chan struct{} // a semaphore of relocationsMax slots
	wakePaced   chan struct{} // holds a token when postponed may not be empty

	mu         sync.Mutex // guards the following
	dials      *discovery.Dials
	searches   *discovery.Searches
	postponed  []string              // topics that wait for a paced search, each once
	advertised map[topicKey]struct{} // topics that were passed to the Finder in this run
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

// run starts dials and searches as they become due, until ctx ends.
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

// startDue starts the dials and searches that are due, and returns when the next one is; zero for never.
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

// enter starts discovery for a topic.
func (m *discoverer) enter(topic string) {
	m.mu.Lock()
	m.searches.Enter(time.Now(), topic)
	m.mu.Unlock()
	m.tracer.enter(topic)
	notify.Send(m.wake)
}

// leave stops discovery for a topic. Its members can still find this peer until withdrawLeftTopics removes it.
func (m *discoverer) leave(topic string) {
	m.mu.Lock()
	m.searches.Leave(topic)
	m.postponed = slices.DeleteFunc(m.postponed, func(t string) bool { return t == topic })
	m.mu.Unlock()
	m.tracer.leave(topic)
}

// scheduleDial dials a peer after a delay, unless it is connected by then. The delay matters, because a lost peer
// may look connected for a moment.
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
		if why != discovery.Heard { // or the peerstore would forget the addresses between dials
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

// dial connects to a peer, and reports whether that succeeded.
func (m *discoverer) dial(ctx context.Context, p peer.ID) bool {
	redial.ClearBackoff(m.host, p) // libp2p's own backoff would come on top of ours
	ctx, cancel := context.WithTimeout(ctx, dialTime)
	defer cancel()
	err := m.host.Connect(ctx, peer.AddrInfo{ID: p})
	if err != nil {
		m.log.Debug("dial a member of a topic", "peer", p, "err", err)
	}
	return err == nil
}

// relocate looks up a peer's current addresses, and dials it if any is new: the known ones may be from before it
// moved. Each call costs a DHT lookup, and a stranger can cause many failed dials, so relocate gives up at once if
// relocationsMax calls are running.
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

// watchIdentify records a member again when identify has reported its listen addresses. That happens after it
// connects, and possibly after it has announced its topics.
func (m *discoverer) watchIdentify(ctx context.Context) {
	events, err := m.host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		m.log.Error("watch for members of topics", "err", err) // only after the host has closed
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
			if len(m.host.Network().Peers()) == 1 { // the first connection after the start or an outage
				m.mu.Lock()
				m.searches.HurryAll(time.Now())
				m.mu.Unlock()
				notify.Send(m.wake)
			}
		}
	}
}

// applyPresence acts on the tracer's events: it records new members in the book, schedules dials for lost ones, and
// hurries the searches of topics that have no member left.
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

// dialRemembered schedules dials to a topic's members from the book.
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

// addrs returns a peer's known addresses, first those on an IP address from which it is connected.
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
