package node

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// SeeClock is as if a peer had said that its clock is ahead.
func (n *Node) SeeClock(p peer.ID, ahead time.Duration) { n.clocks.note(p, ahead) }

// ClocksSeen is of how many peers.
func (n *Node) ClocksSeen() int {
	n.clocks.mu.Lock()
	defer n.clocks.mu.Unlock()
	return len(n.clocks.ahead)
}

// Unusual is for tests: no network of theirs has crowded regions.
var Unusual = unusual

// TrimCache is what the node does each minute.
func (n *Node) TrimCache(ctx context.Context) error { return n.keeper.Trim(ctx) }
