package p2phost

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// clocksMax is how many peers' clock offsets are remembered.
	clocksMax = 64
	// clocksMin is how many offsets it takes to judge the local clock.
	clocksMin = 3
)

// Clocks estimates the clocks of peers. The zero value is ready for use. A peer record carries the
// time at which it was signed: if that is in the future, the clock here is behind, or the peer's is ahead.
type Clocks struct {
	mu    sync.Mutex // guards ahead
	ahead map[peer.ID]time.Duration
}

// Watch records the offsets in identified peers' records until ctx ends.
func (c *Clocks) Watch(ctx context.Context, h host.Host) error {
	sub, err := h.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		return fmt.Errorf("subscribe to identify events: %w", err)
	}
	defer sub.Close()
	for e := range notify.Each(ctx, sub.Out()) {
		c.noteRecord(e.(event.EvtPeerIdentificationCompleted))
	}
	return nil
}

func (c *Clocks) noteRecord(e event.EvtPeerIdentificationCompleted) {
	if e.SignedPeerRecord == nil {
		return
	}
	var record peer.PeerRecord
	if err := e.SignedPeerRecord.TypedRecord(&record); err != nil {
		return // another kind of record
	}
	c.Note(e.Peer, time.Until(time.Unix(0, int64(record.Seq))))
}

// Note records that the clock of a peer is ahead of this one by at least so much.
func (c *Clocks) Note(p peer.ID, ahead time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ahead == nil {
		c.ahead = make(map[peer.ID]time.Duration)
	}
	if _, known := c.ahead[p]; !known && len(c.ahead) >= clocksMax {
		for any := range c.ahead {
			delete(c.ahead, any)
			break
		}
	}
	c.ahead[p] = ahead
}

// Behind returns a lower bound of how far the local clock is behind those of most peers. It is 0 if the clock is
// not behind, or that is unknown.
func (c *Clocks) Behind() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := slices.Sorted(maps.Values(c.ahead))
	if len(all) < clocksMin {
		return 0
	}
	return max(0, all[(len(all)-1)/2])
}

// Ahead returns by how much the clock of a peer is ahead of this one, at least.
func (c *Clocks) Ahead(p peer.ID) (by time.Duration, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	by, known = c.ahead[p]
	return by, known
}
