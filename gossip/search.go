package gossip

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/gossip/internal/discovery"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// searchTime is how long a search may take: who is there answers sooner, and the rest is waiting for peers
	// that are gone.
	searchTime = 10 * time.Second
	// triedMax is how many peers a search remembers who say that they are in a topic, and were dialled lately.
	triedMax = 64
	// heardAddrTime is for how long their addresses are kept.
	heardAddrTime = 10 * time.Minute
	// republishAfter is after which time without this peer its records are sent again at once. They last for
	// 48 hours, and the addresses in them for 24.
	republishAfter = 12 * time.Hour
)

// Finder discovers peers by key, as a DHT does.
type Finder interface {
	// Provide publishes provider records for keys and renews them, across restarts, until
	// Unprovide. ProvideNew skips keys that are already provided.
	Provide(ctx context.Context, keys ...cid.Cid) error
	ProvideNew(ctx context.Context, keys ...cid.Cid) error
	Unprovide(ctx context.Context, keys ...cid.Cid) error
	// FindProviders yields the providers of a key.
	FindProviders(ctx context.Context, key cid.Cid) iter.Seq2[peer.AddrInfo, error]
	// FindPeer returns a peer's current addresses.
	FindPeer(ctx context.Context, id peer.ID) (peer.AddrInfo, error)
}

// beginSearches begins the searches that are due. mu is held.
func (m *discoverer) beginSearches(ctx context.Context, start func(func())) {
	if m.finder == nil {
		return
	}
	connectivity := func(topic string) discovery.Connectivity {
		return discovery.ConnectivityOf(m.tracer.memberCount(topic))
	}
	for {
		topic, c, ok := m.searches.Begin(time.Now(), connectivity)
		if !ok {
			return
		}
		start(func() {
			o := discovery.Outcome{Connectivity: c, Hidden: m.seemsUndialable()}
			o.Fresh = m.search(ctx, topic, c)
			m.mu.Lock()
			m.searches.End(time.Now(), topic, o)
			m.mu.Unlock()
			notify.Send(m.wake)
		})
	}
}

// seemsUndialable tells whether this peer seems to be one that others cannot dial: nobody has.
func (m *discoverer) seemsUndialable() bool {
	return !slices.ContainsFunc(m.host.Network().Conns(), func(c network.Conn) bool { return c.Stat().Direction == network.DirInbound })
}

// search has this peer found by other members of a topic, and those dialled whom it finds. fresh tells
// whether others could not find it before.
func (m *discoverer) search(ctx context.Context, topic string, c discovery.Connectivity) (fresh bool) {
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	fresh, err := m.advertise(ctx, topic)
	if err != nil && ctx.Err() == nil {
		m.log.Warn("publish provider record for a topic", "err", err)
	}
	if c != discovery.EnoughMembers && len(m.host.Network().Peers()) > 0 && !m.postpone(ctx, topic) {
		m.findMembers(ctx, topic)
	}
	return fresh
}

// advertise has this peer found by other members of a topic. The topic is in the book before that, so
// that it can be taken back whatever happens.
func (m *discoverer) advertise(ctx context.Context, topic string) (fresh bool, err error) {
	key := keyOf(topic)
	m.mu.Lock()
	_, done := m.advertised[key]
	m.mu.Unlock()
	if done {
		return false, nil
	}
	if fresh, err = m.book.createPage(ctx, key); err != nil {
		return false, err
	}
	provide := m.finder.ProvideNew
	if m.recordsStale.Load() {
		fresh, provide = true, m.finder.Provide
	}
	if err := provide(ctx, key.cid()); err != nil {
		return false, err
	}
	m.mu.Lock()
	m.advertised[key] = struct{}{}
	m.mu.Unlock()
	return fresh, nil
}

// Advertises reports whether key is the provider key of one of this peer's topics, and not a
// block's.
func (g *Gossip) Advertises(ctx context.Context, key cid.Cid) (_ bool, err error) {
	ctx, call, err := g.admit(ctx)
	if err != nil {
		return false, err
	}
	defer call.End(&err)
	hash, err := multihash.Decode(key.Hash())
	if err != nil || hash.Code != multihash.SHA2_256 || len(hash.Digest) != len(topicKey{}) {
		return false, nil
	}
	return g.discoverer.book.has(ctx, topicKey(hash.Digest))
}

// findMembers looks for members of a topic, and has some of them dialled: at once who was not dialled lately, and
// if these are few, others after the search.
func (m *discoverer) findMembers(ctx context.Context, topic string) {
	var tried []peer.ID
	dialled := 0
	for p := range m.unconnectedMembers(ctx, topic) {
		if dialled < discovery.HeardMax && !m.tried(p) {
			m.scheduleDial(p, discovery.Heard, 0)
			dialled++
			continue
		}
		tried = append(tried, p)
		if len(tried) == triedMax {
			break
		}
	}
	for _, p := range m.choose(ctx, topic, tried, discovery.HeardMax-dialled) {
		m.scheduleDial(p, discovery.Heard, 0)
	}
}

// unconnectedMembers yields the peers that are said to be in a topic and are not connected, and keeps their addresses.
func (m *discoverer) unconnectedMembers(ctx context.Context, topic string) iter.Seq[peer.ID] {
	return func(yield func(peer.ID) bool) {
		for info, err := range m.finder.FindProviders(ctx, keyOf(topic).cid()) {
			if err != nil {
				m.log.Debug("look for members of a topic", "err", err)
				return
			}
			if m.connected(info.ID) {
				continue
			}
			m.host.Peerstore().AddAddrs(info.ID, info.Addrs, heardAddrTime)
			if !yield(info.ID) {
				return
			}
		}
	}
}

// choose picks up to n peers to dial, of those heard of and the topic's remembered members.
func (m *discoverer) choose(ctx context.Context, topic string, heard []peer.ID, n int) []peer.ID {
	members, err := m.book.members(ctx, topic)
	if err != nil && ctx.Err() == nil {
		m.log.Warn("load members of a topic", "err", err)
	}
	for _, o := range members {
		if !m.connected(o.ID) && !slices.Contains(heard, o.ID) {
			m.host.Peerstore().AddAddrs(o.ID, o.Addrs, heardAddrTime)
			heard = append(heard, o.ID)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.dials.Choose(time.Now(), heard, n)
}

func (m *discoverer) tried(p peer.ID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.dials.Tried(time.Now(), p)
}
