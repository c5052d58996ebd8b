package dht

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// Sybils can rush a new node: they dial it as soon as they hear of it, and take every slot of its
// distant buckets. If they then behave, nothing ever moves them. So the first refresh, during which
// any peer can still be replaced, also fills a bucket that is full of inbound peers. Sybils then have
// only their share of the network.

// room returns how many peers a refresh may bring into a bucket.
func (d *DHT) room(c *core, bucket uint) int {
	table := c.RoutingTable()
	free := replicas - table.NPeersForCpl(bucket)
	if d.refreshed.Load() != 0 || !d.serves() {
		return free
	}
	inbound := slices.DeleteFunc(table.ListPeers(), func(p peer.ID) bool {
		return d.bucketOf(p) != int(bucket) || slices.ContainsFunc(d.host.Network().ConnsToPeer(p), isOutbound)
	})
	if 2*len(inbound) <= replicas { // no rush
		return free
	}
	return free + len(inbound)
}

func isOutbound(c network.Conn) bool { return c.Stat().Direction == network.DirOutbound }

// bucketOf returns the number of the bucket in which a peer belongs.
func (d *DHT) bucketOf(p peer.ID) int {
	return keyspace.CommonPrefixLen(keyspace.Of([]byte(d.host.ID())), keyspace.Of([]byte(p)))
}
