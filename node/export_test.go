package node

import (
	"bytes"
	"context"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/p2pnode/p2pnode/node/internal/access/share"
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

// AddWithLegacyTicket stores a share as releases up to 0.6.0 could make it.
func (n *Node) AddWithLegacyTicket(ctx context.Context, data []byte) (cid.Cid, error) {
	root, err := n.Add(ctx, bytes.NewReader(data), AddOptions{NoPin: true})
	if err != nil {
		return cid.Undef, err
	}
	s, err := n.shares.Issue(ctx, share.Share{Cid: root.Cid, Size: root.Size}, share.Ticket{Legacy: true})
	if err != nil {
		return cid.Undef, err
	}
	return root.Cid, n.provide(ctx, s.Root().Advertise...)
}
