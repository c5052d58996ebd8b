package gossip

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/gossip/internal/discovery"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// pacedSearchTime replaces searchTime while each dial waits for its turn.
const pacedSearchTime = 3 * time.Minute

// Pacer rate-limits background dials to spare a home router's NAT table. *dht.DHT implements
// it.
type Pacer interface {
	// Pace returns a context under which the Finder and Connect dial slowly, or false if there is no need.
	Pace(ctx context.Context) (context.Context, bool)
	Connect(ctx context.Context, p peer.AddrInfo) error
}

// postpone queues a routine search if dials are paced, and reports whether it did. The queue keeps such searches
// from delaying urgent ones.
func (m *discoverer) postpone(ctx context.Context, topic string) bool {
	if m.pacer == nil {
		return false
	}
	if _, paced := m.pacer.Pace(ctx); !paced {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.searches.Routine(time.Now(), topic) {
		return false
	}
	if !slices.Contains(m.postponed, topic) {
		m.postponed = append(m.postponed, topic)
		notify.Send(m.wakePaced)
	}
	return true
}

// searchPostponed runs the queued searches one by one, until ctx ends.
func (m *discoverer) searchPostponed(ctx context.Context) {
	for notify.Wait(ctx, m.wakePaced) {
		if topic, ok := m.nextPostponed(); ok {
			paced, _ := m.pacer.Pace(ctx)
			m.findMembersPaced(paced, topic)
			notify.Send(m.wakePaced)
		}
	}
}

func (m *discoverer) nextPostponed() (topic string, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.postponed) == 0 {
		return "", false
	}
	topic, m.postponed = m.postponed[0], m.postponed[1:]
	return topic, true
}

// findMembersPaced searches for a topic's members and dials some in turn. It looks up the current addresses of one
// that does not answer, in case that one has moved.
func (m *discoverer) findMembersPaced(ctx context.Context, topic string) {
	search, cancel := context.WithTimeout(ctx, pacedSearchTime)
	defer cancel()
	var heard []peer.ID
	for p := range m.unconnectedMembers(search, topic) {
		heard = append(heard, p)
		if len(heard) == triedMax {
			break
		}
	}
	var silent peer.ID
	for _, p := range m.choose(ctx, topic, heard, discovery.HeardMax) {
		if m.pacer.Connect(ctx, peer.AddrInfo{ID: p}) != nil {
			silent = p
		}
	}
	if silent != "" {
		m.relocate(ctx, silent, pacedSearchTime)
	}
}
