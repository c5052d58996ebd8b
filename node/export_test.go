package node

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// SeeClock is as if a peer had said that its clock is ahead.
func (n *Node) SeeClock(p peer.ID, ahead time.Duration) { n.clocks.Note(p, ahead) }

// KnowsClock reports whether a peer has said what time it has.
func (n *Node) KnowsClock(p peer.ID) bool {
	_, known := n.clocks.Ahead(p)
	return known
}

// TrimCache is what the node does each minute.
func (n *Node) TrimCache(ctx context.Context) error { return n.collector.Trim(ctx) }
