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
	// searchTime is the timeout of a search. Live peers answer sooner, and the rest of the time would
	// be spent on dead ones.
	searchTime = 10 * time.Second
	// triedMax is how many found peers a search collects besides those that it dials at once.
	triedMax = 64
	// heardAddrTime is how long the addresses of found peers are kept.
	heardAddrTime = 10 * time.Minute
	// republishAfter is the downtime after which this peer's provider records are published again at once. They
	// last for 48 hours, and the addresses in them for 24.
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

// seemsUndialable reports whether this peer has no inbound connection.
func (m *discoverer) seemsUndialable() bool {
	return !slices.ContainsFunc(m.host.Network().Conns(), func(c network.Conn) bool { return c.Stat().Direction == network.DirInbound })
}

// search advertises this peer in a topic and, if the topic needs members, looks for some and dials them. fresh
// reports whether other members could not find this peer before.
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

// advertise provides a topic's key, once per run. It creates the topic's page first, so that the record can be
// withdrawn even after a crash.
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

// findMembers searches for a topic's members and schedules dials to up to HeardMax of them. Peers that were not
// dialled recently are dialled as they are found, and others fill the remaining slots after the search.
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

// unconnectedMembers yields the providers of a topic's key that are not connected, and adds their
// addresses to the peerstore.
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
