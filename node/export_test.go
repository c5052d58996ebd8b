package node

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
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

// BackOff has the effect of a failed background dial: libp2p skips the peer's addresses for some seconds.
func (n *Node) BackOff(p peer.AddrInfo) {
	for _, a := range p.Addrs {
		n.host.Network().(*swarm.Swarm).Backoff().AddBackoff(p.ID, a)
	}
}

// Greet is as if mDNS had found a peer.
func (n *Node) Greet(ctx context.Context, p peer.AddrInfo) { n.greet(ctx, p) }
