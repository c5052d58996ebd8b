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

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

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
				o := dht.Options{}.WithReprovideInterval(interval)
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
