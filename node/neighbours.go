package node

import (
	"cmp"
	"context"
	"iter"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/node/internal/access/neighbours"
)

// ErrUnnamed means that a call would tell a CID to a peer of DefaultNetwork that does not know it, and that
// Options.Bootstrap, the peering and Connect do not name.
var ErrUnnamed = neighbours.ErrUnnamed

// openNeighbours makes the screen that keeps CIDs from unnamed peers, and returns the DHT's part in that. A network with
// a name or a key has neither: to join it is to name its peers.
func (n *Node) openNeighbours(named []peer.AddrInfo) *dht.Blinding {
	if n.network != DefaultNetwork || n.private {
		return nil
	}
	n.neighbours = neighbours.New(neighbours.Options{
		Life: n.life, Host: n.host, Blocks: n.rootsAndBlocks, Serves: n.serves, PublicLinks: n.publicLinks,
		Recorded: func(ctx context.Context, p peer.ID, c cid.Cid) bool { return n.dht.RecordedBy(ctx, p, c) },
		Changed:  n.holders.Reconsider, Logger: n.log,
	})
	for _, p := range named {
		n.neighbours.Name(p.ID)
	}
	return &dht.Blinding{IsKey: n.isMeetingKey, Trusts: n.neighbours.Trusts, Knows: n.neighbours.Heard}
}

// rootsAndBlocks lists the roots, and then all stored blocks.
func (n *Node) rootsAndBlocks(ctx context.Context) iter.Seq2[cid.Cid, error] {
	return func(yield func(cid.Cid, error) bool) {
		roots, _ := n.collector.Roots(ctx) // they come again among the blocks
		for _, r := range roots {
			if r.Cid.Defined() && !yield(r.Cid, nil) {
				return
			}
		}
		n.files.All(ctx)(yield)
	}
}

// serves reports whether a peer would get a block by its CID.
func (n *Node) serves(ctx context.Context, p peer.ID, c cid.Cid) bool {
	_, err := n.files.Known().Size(ctx, c) // a label precedes its block, so the block must be seen first
	return err == nil && n.peerBlocks.MayServe(p, c)
}

// publicLinks returns the links of a block that anyone could read who knows its CID.
func (n *Node) publicLinks(b block.Block) []cid.Cid {
	if n.access.Secret(b.Cid()) {
		return nil
	}
	cids, _ := links(b) // its reader reports a block that cannot be parsed
	return cids
}

// isMeetingKey reports whether c is the key of a topic, a service, the relay or a ticket. In doubt it counts as content.
func (n *Node) isMeetingKey(ctx context.Context, c cid.Cid) bool {
	if n.isRelayKey(c) || n.services.Advertises(c) || n.holders.IsKey(c) {
		return true
	}
	topic, _ := n.gossip.Advertises(ctx, c)
	return topic
}

// introduce returns nil if a connected peer may learn the CID c.
func (n *Node) introduce(ctx context.Context, p peer.ID, c cid.Cid) error {
	if err := n.holders.Introduce(ctx, p, c); err != nil || n.access.Secret(c) {
		return err
	}
	if len(n.neighbours.Cleared(ctx, p, c)) == 0 {
		return cmp.Or(ctx.Err(), ErrUnnamed)
	}
	return nil
}
