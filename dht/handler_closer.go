package dht

import (
	"cmp"
	"slices"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// isLookup reports whether the answer to a request names closer peers.
func isLookup(m *pb.Message) bool {
	return m.GetType() == pb.Message_FIND_NODE || m.GetType() == pb.Message_GET_PROVIDERS || m.GetType() == pb.Message_GET_VALUE
}

// referral is a peer that an answer may name.
type referral struct {
	*pb.Message_Peer
	distance float64
}

// closerPeers returns the peers to name in an answer: those nearest to the key in the routing table and
// the address book.
func (d *DHT) closerPeers(key keyspace.Key, fromTable []*pb.Message_Peer, requester peer.ID) []*pb.Message_Peer {
	near := make([]referral, 0, 2*replicas+2)
	for _, p := range fromTable {
		// The peer whose ID is the key is always named: the requester may reach it where this node cannot.
		at := keyspace.Of(p.Id)
		if s, _ := d.book.Get(peer.ID(p.Id)); s.State != addrbook.Unreachable || at == key {
			near = append(near, referral{p, keyspace.Distance(key, at)})
		} else {
			d.noteReferral(s.ID) // a partition may have ended
		}
	}

	add := func(by addrbook.Metric) {
		for _, s := range d.book.Nearest(key, replicas+1, by) {
			isSame := func(r referral) bool { return string(r.Id) == string(s.ID) }
			if s.ID != requester && !d.o.Refuse(s.ID) && !slices.ContainsFunc(near, isSame) {
				id := []byte(s.ID)
				near = append(near, referral{&pb.Message_Peer{Id: id, Addrs: s.Addrs}, keyspace.Distance(key, keyspace.Of(id))})
			}
		}
	}
	add(addrbook.XOR)
	slices.SortFunc(near, func(a, b referral) int { return cmp.Compare(a.distance, b.distance) })
	count := min(len(near), max(replicas, len(fromTable))) // kad-dht adds the peer whose ID is the key

	// A key's neighbours must name exactly its nearest servers. Other servers only point the way, so half of their
	// answer can lead past a subnet that has many servers.
	if d.concentrated() && count >= replicas && keyspace.Distance(key, keyspace.Of([]byte(d.host.ID()))) > near[count-1].distance {
		near = near[:replicas/2]
		add(addrbook.BySubnet)
	}

	named := make([]*pb.Message_Peer, min(len(near), count))
	for i := range named {
		named[i] = near[i].Message_Peer
		d.noteReferral(peer.ID(named[i].Id))
	}
	return named
}

// noteReferral triggers probes in proportion to the answers that rely on the state of disconnected servers.
func (d *DHT) noteReferral(p peer.ID) {
	if s, known := d.book.Get(p); known && s.State != addrbook.Connected && d.referrals.Add(1)%referralsPerProbe == 0 {
		notify.Send(d.probing)
	}
}
