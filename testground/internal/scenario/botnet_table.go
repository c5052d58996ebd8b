package scenario

import (
	"slices"
	"sort"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// roster holds peers in the order of their keys, with encoded addresses, so that the cost of an answer
// hardly depends on their number.
type roster []listed

type listed struct {
	key  keyspace.Key
	peer *pb.Message_Peer
}

func (r roster) search(key keyspace.Key) (int, bool) {
	return slices.BinarySearchFunc(r, key, func(l listed, k keyspace.Key) int { return keyspace.Compare(l.key, k) })
}

func (r *roster) add(c contact) {
	if at, has := r.search(c.key); !has {
		*r = slices.Insert(*r, at, listed{c.key, pb.RawPeerInfosToPBPeers([]peer.AddrInfo{c.info})[0]})
	}
}

func (r *roster) remove(key keyspace.Key) {
	if at, has := r.search(key); has {
		*r = slices.Delete(*r, at, at+1)
	}
}

// nearest returns up to bucketSize peers, the nearest to a key first.
func (r roster) nearest(to keyspace.Key) []*pb.Message_Peer {
	return r.appendNearest(make([]*pb.Message_Peer, 0, bucketSize), to)
}

// appendNearest splits r at the first bit in which its keys differ. All peers on the target's side
// are nearer than any on the other.
func (r roster) appendNearest(near []*pb.Message_Peer, to keyspace.Key) []*pb.Message_Peer {
	if len(r) == 0 || len(near) == bucketSize {
		return near
	}
	if len(r) == 1 {
		return append(near, r[0].peer)
	}
	bit := keyspace.CommonPrefixLen(r[0].key, r[len(r)-1].key)
	isSet := func(k *keyspace.Key) bool { return k[bit/8]&(0x80>>(bit%8)) != 0 }
	at := sort.Search(len(r), func(i int) bool { return isSet(&r[i].key) })
	same, other := r[:at], r[at:]
	if isSet(&to) {
		same, other = other, same
	}
	return other.appendNearest(same.appendNearest(near, to), to)
}
