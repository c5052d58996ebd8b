package gossip

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

// A mesh is random, so most of its links are long, and a large message takes several round trips on each. A near member
// can ask for the message and have it sooner. So the nearest members get its announcement at once.

const (
	// largeSize is the size in bytes from which a message exceeds a connection's first window.
	largeSize = 16 << 10
	// shortcuts is how many members get that announcement. Each may cost a copy.
	shortcuts = 2
)

func (a *announcer) addLarge(m recent) {
	select {
	case a.large <- m:
	default:
	}
}

func (a *announcer) runShortcuts(ctx context.Context, out *batcher) {
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-a.large:
			announcements := make(rpcs)
			for _, p := range a.nearest(m) {
				announcements.addIHave(p, m.topic, []string{m.id})
			}
			if len(announcements) > 0 && a.pace.Allow() { // the rounds come first
				out.sendControl(ctx, announcements)
			}
		}
	}
}

// nearest returns the members outside the mesh with the shortest round trips, of those that may lack a message.
func (a *announcer) nearest(m recent) []peer.ID {
	roundTrips := make(map[peer.ID]time.Duration)
	for _, member := range a.tracer.audience(m.topic) {
		if rtt := netpath.Of(a.host, member.id).MinRTT; rtt > 0 && member.needs(m) && !isForeign(a.host, member.id, m.topic) {
			roundTrips[member.id] = rtt
		}
	}
	members := sorted(roundTrips)
	slices.SortStableFunc(members, func(p, q peer.ID) int { return cmp.Compare(roundTrips[p], roundTrips[q]) })
	return members[:min(len(members), shortcuts)]
}
