package dht_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/netip"
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

const relayed = "/p2p/12D3KooWGC6TvWhfapngX6wvJHMYvKpDMXPb3ZnCZ6dMoaMtimQ5/p2p-circuit"

func TestSubnetOfAnAddress(t *testing.T) {
	const none, indirect = "invalid Prefix", "0.0.0.0/0"
	for addr, want := range map[string]string{
		"/ip4/70.1.2.3/tcp/1":                  "70.1.0.0/16",
		"/ip4/70.1.200.3/udp/1/quic-v1":        "70.1.0.0/16",
		"/ip6/2a01:4f8:1:2::3/tcp/1":           "2a01:4f8::/32",
		"/ip6/64:ff9b::4601:203/tcp/1":         "70.1.0.0/16",
		"/ip4/127.0.0.1/tcp/1":                 none,
		"/ip4/10.1.2.3/tcp/1":                  none,
		"/ip4/100.64.2.3/tcp/1":                none,
		"/ip6/::1/tcp/1":                       none,
		"/ip6/fd00::1/tcp/1":                   none,
		"/ip6zone/eth0/ip6/fe80::1/tcp/1":      none,
		"/ip4/70.1.2.3/tcp/1" + relayed:        indirect,
		"/ip4/10.1.2.3/tcp/1" + relayed:        indirect,
		"/ip6/2a01:4f8:1:2::3/tcp/1" + relayed: indirect,
		"/dns4/example.org/tcp/443/wss":        indirect,
	} {
		if got := dht.SubnetOf(ma.StringCast(addr)).String(); got != want {
			t.Errorf("%s is in %s, want %s", addr, got, want)
		}
	}
}

// A flood of identities neither grows the count without bound nor pushes the table's peers out of it.
// Many relays do not pass for many subnets.
func TestServersAreCountedWithinBounds(t *testing.T) {
	var s dht.Subnets
	inTable := func(p peer.ID) bool { return p == "honest" }
	s.Note("honest", ma.StringCast("/ip4/20.1.0.1/tcp/1"), inTable)
	s.Note("honest", ma.StringCast("/ip4/30.1.0.1/tcp/1"+relayed), inTable)
	for i := range 2000 {
		s.Note(peer.ID(fmt.Sprint(i)), ma.StringCast(fmt.Sprintf("/ip4/70.%d.0.1/tcp/1%s", i%256, relayed)), inTable)
	}
	if at, n, met := s.Of("honest"); at.String() != "20.1.0.0/16" || n != 1 || !met {
		t.Errorf("the honest peer is one of %d in %s; met: %v", n, at, met)
	}
	if _, n, _ := s.Of("1999"); n != dht.ServersMax-1 {
		t.Errorf("%d relayed servers are counted together, want %d", n, dht.ServersMax-1)
	}
}

// keyWhere draws keys until the place of one is wanted.
func keyWhere(t *testing.T, wanted func(keyspace.Key) bool) crypto.PrivKey {
	for {
		key, public, err := crypto.GenerateEd25519Key(rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		id, err := peer.IDFromPublicKey(public)
		if err != nil {
			t.Fatal(err)
		}
		if wanted(keyspace.Of([]byte(id))) {
			return key
		}
	}
}

// callers has count servers of n's first bucket connect to it, one after the other. The format gives
// their addresses.
func (l *lab) callers(n *labNode, count int, format string) (ids []peer.ID) {
	self := keyspace.Of([]byte(n.host.ID()))
	for i := range count {
		key := keyWhere(l.t, func(k keyspace.Key) bool { return keyspace.CommonPrefixLen(self, k) == 0 })
		s := l.standInAt(netip.MustParseAddr(fmt.Sprintf(format, i+1)), key)
		answerAll(s, func(*pb.Message) *pb.Message {
			return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers([]peer.AddrInfo{n.info()})}
		})
		if err := s.Connect(l.t.Context(), n.info()); err != nil {
			l.t.Fatal(err)
		}
		time.Sleep(time.Second)
		ids = append(ids, s.ID())
	}
	return ids
}

// Peers of one subnet may fill a bucket. Peers of other subnets then get its younger half at most,
// and nothing of a private network's.
func TestSharedSubnetKeepsItsSlots(t *testing.T) {
	for name, c := range map[string]struct {
		addresses string
		kept      int
	}{
		"office":        {"60.1.0.%d", 10},
		"IPv6 office":   {"2a01:4f8:%d::1", 10},
		"LAN":           {"192.168.0.%d", 20},
		"carrier's NAT": {"100.64.0.%d", 20},
		"loopback":      {"127.0.0.%d", 20},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				n := l.start(nil, dht.Options{})
				shared := l.callers(n, 20, c.addresses)
				if size := n.Stats().TableSize; size != 20 {
					t.Fatalf("%d of 20 peers are in the table", size)
				}
				time.Sleep(15 * time.Minute) // until a new node's peers are no longer replaceable
				l.callers(n, 15, "70.%d.0.1")
				for i, p := range shared {
					if n.Knows(p) != (i < c.kept) {
						t.Errorf("peer %d in the table: %v; the first %d should stay", i, n.Knows(p), c.kept)
					}
				}
				if size := n.Stats().TableSize; size != 20 {
					t.Errorf("the table has %d peers, want 20", size)
				}
			})
		})
	}
}

// sybils starts servers in four subnets that drop records and name each other. They also name the
// bootstrap peer, at one of their own addresses.
func (l *lab) sybils(count int, format string, bootstrap *labNode) {
	all, infos := make([]*standIn, count), make(map[peer.ID]peer.AddrInfo)
	var ids []peer.ID
	for i := range all {
		all[i] = l.standInAt(netip.MustParseAddr(fmt.Sprintf(format, i%4, i+1)), keyWhere(l.t, func(keyspace.Key) bool { return true }))
		ids, infos[all[i].ID()] = append(ids, all[i].ID()), all[i].info()
	}
	for _, s := range all {
		answerAll(s, func(m *pb.Message) *pb.Message {
			var named []peer.AddrInfo
			for _, p := range kbucket.SortClosestPeers(ids, kbucket.ConvertKey(string(m.GetKey())))[:19] {
				named = append(named, infos[p])
			}
			named = append(named, peer.AddrInfo{ID: bootstrap.host.ID(), Addrs: s.Addrs()})
			return &pb.Message{Record: m.GetRecord(), CloserPeers: pb.RawPeerInfosToPBPeers(named)}
		})
		if err := s.Connect(l.t.Context(), bootstrap.info()); err != nil {
			l.t.Fatal(err)
		}
	}
	time.Sleep(time.Minute)
}

// Twenty Sybils to each honest peer fill the bootstrap peer's table before the others join. Providers,
// values and peers are found all the same, and renewed records reach a peer that has joined since.
func TestSybilsCameFirst(t *testing.T) {
	for name, c := range map[string]struct{ sybils, honest string }{
		"IPv4": {"70.%d.%d.1", "30.%d.0.1"},
		"IPv6": {"2a02:%d:%d::1", "2a01:%d::1"},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "IPv6" {
				testbed.Long(t)
			}
			inLab(t, func(t *testing.T, l *lab) {
				const interval = 10 * time.Minute
				o := dht.Options{ReprovideInterval: interval}
				var nodes []*labNode
				join := func() *labNode {
					nodes = append(nodes, l.run(l.hostAt(netip.MustParseAddr(fmt.Sprintf(c.honest, len(nodes))), nil), o))
					o.Bootstrap = []peer.AddrInfo{nodes[0].info()}
					time.Sleep(time.Second)
					return nodes[len(nodes)-1]
				}
				l.sybils(120, c.sybils, join())
				for range 5 {
					join()
				}
				time.Sleep(time.Minute)
				owner, content := nodes[1], cidOf(t, "hidden")
				value := publishKey(t, owner)
				if err := owner.Provide(t.Context(), content); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				late := join()
				for _, n := range nodes[2:] {
					if !n.finds(t, content, owner.host.ID()) {
						t.Error("the provider is not found")
					}
					if got, err := n.GetValue(t.Context(), routing.KeyForPublicKey(owner.host.ID())); !bytes.Equal(got, value) {
						t.Errorf("the value is not found: %v", err)
					}
					if _, err := n.FindPeer(t.Context(), late.host.ID()); err != nil && n != late {
						t.Error(err)
					}
				}
				if err := late.host.Connect(t.Context(), owner.info()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * interval)
				if !late.HasRecordOf(t.Context(), content.Hash(), owner.host.ID()) {
					t.Error("the renewed record has not reached an honest peer that the provider knows")
				}
			})
		})
	}
}

// publishKey stores a node's public key in the DHT, and returns it.
func publishKey(t *testing.T, n *labNode) []byte {
	value, err := crypto.MarshalPublicKey(n.host.Peerstore().PubKey(n.host.ID()))
	if err == nil {
		err = n.PutValue(t.Context(), routing.KeyForPublicKey(n.host.ID()), value)
	}
	if err != nil {
		t.Fatal(err)
	}
	return value
}
