package dht

import (
	"context"
	"slices"
	"time"

	kad "github.com/libp2p/go-libp2p-kad-dht"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// Eclipse defence. Live peers keep their routing-table slots. After a restart, restoreTable adds those seen within
// restoreAgeMax ahead of any newcomer, so Sybil identities can fill only empty slots. mayEnter keeps banned peers out.

const (
	snapshotInterval = 30 * time.Second
	snapshotFirst    = 2 * time.Second // the first save comes early, for short-lived nodes
	// restoreAgeMax is how recently a saved peer must have been seen to get its slot back without a check.
	restoreAgeMax = time.Hour
)

// saveTable saves the routing table when it has changed, and when ctx ends. An unchanged one is saved now and then,
// or after a crash its peers would seem too old to restore.
func (d *DHT) saveTable(ctx context.Context, c *core) {
	var saved []peer.ID
	var refreshed int64
	var savedAt time.Time
	save := func() {
		table := tablePeers(c)
		ids := make([]peer.ID, len(table))
		for i, p := range table {
			ids[i] = p.ID
		}
		slices.Sort(ids)

		// An empty table means that this node is cut off, and must not replace the snapshot.
		last, forgot := d.refreshed.Load(), d.contacts.takeForgot()
		current := slices.Equal(ids, saved) && last == refreshed && time.Since(savedAt) < restoreAgeMax/4 && ctx.Err() == nil
		if !forgot && (len(ids) == 0 || current) {
			return
		}

		d.contacts.update(func() []knownPeer { return tablePeers(c) })
		if err := d.snapshots.save(context.WithoutCancel(ctx), snapshot{snapshotVersion, last, d.census.list(), d.contacts.list()}); err != nil {
			d.log.Warn("save routing table", "error", err)
			return
		}
		saved, refreshed, savedAt = ids, last, time.Now()
	}

	for wait := min(snapshotFirst, d.o.snapshotInterval); backoff.Sleep(ctx, wait); wait = d.o.snapshotInterval {
		save()
	}
	save()
}

// restoreTable gives recently seen peers their slots back before a newcomer can take them, and marks
// them as irreplaceable. A dead one is removed like any other peer: when a request to it fails.
// askSilent sends one after silenceMax.
func (d *DHT) restoreTable(c *core, known []knownPeer) {
	table := c.RoutingTable()
	for _, p := range known {
		if p.ID == d.host.ID() || d.o.Refuse(p.ID) || time.Since(p.Seen) > restoreAgeMax {
			continue
		}
		// kad-dht renews addresses of this lifetime, and of no other, while the peer is in the table.
		d.host.Peerstore().AddAddrs(p.ID, p.Addrs, peerstore.RecentlyConnectedAddrTTL)
		const asked, replaceable = false, false
		if _, err := table.TryAddPeer(p.ID, asked, replaceable); err != nil {
			d.log.Debug("restore peer to routing table", "peer", p.ID, "error", err)
			continue
		}
		table.UpdateLastSuccessfulOutboundQueryAt(p.ID, p.Seen)
		d.restoreServer(p)
	}
}

// Drop removes a peer from the routing table, its snapshot and the address book. The peer may return
// unless Options.Refuse bans it.
func (d *DHT) Drop(p peer.ID) {
	for _, d := range d.all() {
		d.book.Remove(p)
		if c, _ := d.gate.peek(); c != nil {
			c.RoutingTable().RemovePeer(p)
		}
		d.contacts.forget(p) // last, since a snapshot copies the table into the contacts
	}
}

// mayAsk reports whether a lookup may query a peer that it has heard of.
func (d *DHT) mayAsk(dht any, p peer.AddrInfo) bool {
	return !d.o.Refuse(p.ID) && (!d.network.public() || kad.PublicQueryFilter(dht, p))
}

// mayEnter reports whether a connected peer may enter the routing table.
func (d *DHT) mayEnter(dht any, p peer.ID) bool {
	switch {
	case d.o.Refuse(p):
		return false
	case d.network == networkLAN:
		return kad.PrivateRoutingTableFilter(dht, p)
	}
	return !d.network.public() || kad.PublicRoutingTableFilter(dht, p)
}

func tablePeers(c *core) []knownPeer {
	now := time.Now()
	var peers []knownPeer
	for _, p := range byAge(c) { // restoreTable keeps this order
		if info := c.Host().Peerstore().PeerInfo(p); len(info.Addrs) > 0 {
			peers = append(peers, knownPeer{info, now})
		}
	}
	return peers
}

// byAge lists the peers of the routing table in the order in which they were added.
func byAge(c *core) []peer.ID {
	table := c.RoutingTable().GetPeerInfos()
	slices.Reverse(table) // for ties: a bucket lists its newest peer first
	slices.SortStableFunc(table, func(a, b kbucket.PeerInfo) int { return a.AddedAt.Compare(b.AddedAt) })
	ids := make([]peer.ID, len(table))
	for i, p := range table {
		ids[i] = p.Id
	}
	return ids
}

// bucketOf returns the number of the bucket in which a peer belongs.
func (d *DHT) bucketOf(p peer.ID) int {
	return keyspace.CommonPrefixLen(keyspace.Of([]byte(d.host.ID())), keyspace.Of([]byte(p)))
}

// freeSlots returns the number of free slots in a bucket.
func freeSlots(c *core, bucket uint) int { return replicas - c.RoutingTable().NPeersForCpl(bucket) }
