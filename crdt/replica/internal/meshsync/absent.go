package meshsync

import (
	"maps"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// absentMax is how many failed dials are remembered. A member that is not among them gets a full search.
const absentMax = 1024

func (s *partners) noteAbsent(a commit.Author, dialled time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.absent) == absentMax {
		clear(s.absent)
	}
	s.absent[a] = dialled
}

// IsAbsent reports whether the last dial of a member has failed although this device's network has worked from then on,
// as a connection to another member shows. On its return, the member would have dialled its neighbours.
func (m *Mesh) IsAbsent(a commit.Author) bool {
	m.partners.mu.Lock()
	dialled, failed := m.partners.absent[a]
	others := slices.Collect(maps.Values(m.partners.all))
	m.partners.mu.Unlock()

	isOlder := func(c network.Conn) bool { return c.Stat().Opened.Before(dialled) }
	return failed && slices.ContainsFunc(others, func(p *partner) bool {
		return slices.ContainsFunc(m.o.Station.Host.Network().ConnsToPeer(p.id), isOlder)
	})
}
