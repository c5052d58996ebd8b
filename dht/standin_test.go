package dht_test

import (
	"encoding/binary"
	"net/netip"
	"sync"
	"testing/synctest"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	blankhost "github.com/libp2p/go-libp2p/p2p/host/blank"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/host/peerstore/pstoremem"
	libp2pswarm "github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// standIn is a host that costs next to nothing while hours pass. A whole one looks at its addresses
// every five seconds.
type standIn struct {
	host.Host
	stop func()
}

func (s *standIn) Addrs() []ma.Multiaddr { return s.Network().ListenAddresses() }
func (s *standIn) info() peer.AddrInfo   { return peer.AddrInfo{ID: s.ID(), Addrs: s.Addrs()} }

// standIn opens one, which lives until the lab closes or it is stopped.
func (l *lab) standIn(key crypto.PrivKey) *standIn { return l.standInAt(l.nextAddr(), key) }

func (l *lab) standInAt(addr netip.Addr, key crypto.PrivKey) *standIn {
	public := key.GetPublic()
	id, err := peer.IDFromPublicKey(public)
	must.Succeed(l.t, err)
	peers, err := pstoremem.NewPeerstore()
	must.Succeed(l.t, err)
	must.Succeed(l.t, peers.AddPrivKey(id, key), peers.AddPubKey(id, public))
	bus := eventbus.NewBus()
	net, err := libp2pswarm.NewSwarm(id, peers, bus)
	must.Succeed(l.t, err)
	must.Succeed(l.t, net.AddTransport(l.fabric.NIC(addr, fabric.Line{}).NewTransport(id, key, &network.NullResourceManager{})))
	must.Succeed(l.t, net.Listen(ma.StringCast(l.fabric.Listen(netip.AddrPortFrom(addr, 4001)))))
	s := &standIn{Host: blankhost.NewBlankHost(net, blankhost.WithEventBus(bus))}
	ids, err := identify.NewIDService(s, identify.DisableSignedPeerRecord())
	must.Succeed(l.t, err)
	ids.Start()
	synctest.Wait() // until it listens for new protocols
	s.stop = sync.OnceFunc(func() { must.Succeed(l.t, ids.Close(), net.Close(), peers.Close()) })
	l.light = append(l.light, s)
	return s
}

// standIns opens a network whose peers answer from full routing tables and never ask. hear gets the
// keeper of each record that is sent.
func (l *lab) standIns(keys []crypto.PrivKey, hear func(peer.ID)) []*standIn {
	return l.standInsWith(keys, func(s network.Stream, _ *pb.Message) { hear(s.Conn().LocalPeer()) })
}

// standInsWith is standIns with a function that gets each record and its stream.
func (l *lab) standInsWith(keys []crypto.PrivKey, record func(network.Stream, *pb.Message)) []*standIn {
	all, infos := make([]*standIn, len(keys)), make(map[peer.ID]peer.AddrInfo)
	for i, key := range keys {
		all[i] = l.standIn(key)
		infos[all[i].ID()] = all[i].info()
	}
	for _, s := range all {
		var table []peer.ID
		self, buckets := kbucket.ConvertPeerID(s.ID()), make(map[int]int)
		for p := range infos {
			if b := kbucket.CommonPrefixLen(self, kbucket.ConvertPeerID(p)); p != s.ID() && buckets[b] < 20 {
				buckets[b]++
				table = append(table, p)
			}
		}
		serve(s, record, func(m *pb.Message) *pb.Message {
			var near []peer.AddrInfo
			for _, p := range kbucket.SortClosestPeers(table, kbucket.ConvertKey(string(m.Key)))[:min(20, len(table))] {
				near = append(near, infos[p])
			}
			return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers(near)}
		})
	}
	return all
}

// keys returns random keys whose places share at least so many bits with a target.
func (l *lab) keys(count int, target keyspace.Key, shared int) (keys []crypto.PrivKey) {
	for len(keys) < count {
		key, _, err := crypto.GenerateEd25519Key(nil)
		if err != nil {
			l.t.Fatal(err)
		}
		id, err := peer.IDFromPrivateKey(key)
		if err != nil {
			l.t.Fatal(err)
		}
		if keyspace.CommonPrefixLen(target, keyspace.Of([]byte(id))) >= shared {
			keys = append(keys, key)
		}
	}
	return keys
}

// evenKeys returns a key for each of count equal parts of the key space, so that no region is
// crowded by chance.
func (l *lab) evenKeys(count int) (keys []crypto.PrivKey) {
	for taken := make([]bool, count); len(keys) < count; {
		key := l.keys(1, keyspace.Key{}, 0)[0]
		id, _ := peer.IDFromPrivateKey(key) // keys has checked it
		if part := int(binary.BigEndian.Uint16(kbucket.ConvertPeerID(id))) * count >> 16; !taken[part] {
			taken[part], keys = true, append(keys, key)
		}
	}
	return keys
}

func idsOf(all []*standIn) (ids []peer.ID) {
	for _, s := range all {
		ids = append(ids, s.ID())
	}
	return ids
}
