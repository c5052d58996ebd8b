package dht_test

import (
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	ds "github.com/ipfs/go-datastore"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-msgio/pbio"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// named returns the peers that n names to s for a key.
func (s *standIn) named(t *testing.T, n *labNode, kind pb.Message_MessageType, key string) (ids []peer.ID) {
	t.Helper()
	if err := s.Connect(t.Context(), n.info()); err != nil {
		t.Fatal(err)
	}
	stream, err := s.NewStream(t.Context(), n.host.ID(), "/p2pnode/kad/1.0.0")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	var answer pb.Message
	if err = pbio.NewDelimitedWriter(stream).WriteMsg(pb.NewMessage(kind, []byte(key), 0)); err == nil {
		err = pbio.NewDelimitedReader(stream, network.MessageSizeMax).ReadMsg(&answer)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range pb.PBPeersToPeerInfos(answer.CloserPeers) {
		if len(p.Addrs) > 0 {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// farServers starts servers of n's first bucket that name only n.
func (l *lab) farServers(n *labNode, count int) (servers []*standIn) {
	far := keyspace.Of([]byte(n.host.ID()))
	far[0] ^= 0x80
	for _, key := range l.keys(count, far, 1) {
		s, named := l.standIn(key), pb.RawPeerInfosToPBPeers([]peer.AddrInfo{n.info()})
		answerAll(s, func(*pb.Message) *pb.Message { return &pb.Message{CloserPeers: named} })
		servers = append(servers, s)
	}
	return servers
}

// visitors are farServers that have asked n a question and hung up.
func (l *lab) visitors(n *labNode, count int) []*standIn {
	servers := l.farServers(n, count)
	for _, s := range servers {
		s.named(l.t, n, pb.Message_FIND_NODE, "hello")
		time.Sleep(time.Second)
		if err := s.Network().ClosePeer(n.host.ID()); err != nil {
			l.t.Fatal(err)
		}
	}
	return servers
}

// wantNames checks that n answers each kind of lookup with the nearest of some servers.
func (l *lab) wantNames(n *labNode, servers []*standIn) {
	l.t.Helper()
	client := l.standIn(l.keys(1, keyspace.Key{}, 0)[0])
	for i, kind := range slices.Repeat([]pb.Message_MessageType{pb.Message_FIND_NODE, pb.Message_GET_PROVIDERS, pb.Message_GET_VALUE}, 5) {
		key := fmt.Sprint("/pk/", i)
		want := kbucket.SortClosestPeers(idsOf(servers), kbucket.ConvertKey(key))[:20]
		if got := client.named(l.t, n, kind, key); !slices.Equal(got, want) {
			wrong := slices.DeleteFunc(slices.Clone(got), func(p peer.ID) bool { return slices.Contains(idsOf(servers), p) })
			l.t.Fatalf("%s names %d peers that are not the nearest; %d are none of the servers (in the table: %t)", kind, len(got), len(wrong), slices.ContainsFunc(wrong, n.Knows))
		}
	}
}

func TestNamesServersBeyondTheTable(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		key, o := l.keys(1, keyspace.Key{}, 0)[0], dht.Options{Store: newStore()}
		if err := o.Store.Put(t.Context(), ds.NewKey("/servers/p2pnode/0"), []byte(`[{"ID": damaged`)); err != nil {
			t.Fatal(err)
		}
		n := l.start(key, o)
		servers := l.visitors(n, 300) // more than a stored page
		l.wantNames(n, servers)

		// A peer that sends no DHT message may be one that the host bars from this network.
		for _, s := range l.farServers(n, 20) {
			if err := s.Connect(t.Context(), n.info()); err != nil {
				t.Fatal(err)
			}
		}
		for _, s := range servers[280:] {
			n.Drop(s.ID())
		}
		time.Sleep(time.Second)
		l.wantNames(n, servers[:280])

		n.stop()
		l.wantNames(l.start(key, o), servers[:280])
	})
}

// The vanished servers came first, so they fill the routing table too, and a restart restores them to it.
func TestVanishedServersLeaveTheAnswers(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		key, o := l.keys(1, keyspace.Key{}, 0)[0], dht.Options{Store: newStore()}
		n := l.start(key, o)
		vanished, alive := l.visitors(n, 200), l.visitors(n, 30)
		for _, s := range vanished {
			s.stop()
		}
		for range 2 {
			for _, s := range alive { // few dead servers among many disconnected ones take longer to find
				s.named(t, n, pb.Message_FIND_NODE, "hello")
			}
			for i := range 100 {
				alive[0].named(t, n, pb.Message_FIND_NODE, fmt.Sprint(i))
				time.Sleep(time.Second)
			}
			l.wantNames(n, alive)
			n.stop()
			time.Sleep(time.Second) // until the others have noticed
			n = l.start(key, o)
		}
	})
}

// An established node spares its bootstrap peer, until the other servers begin to hide some peers. Even then
// that peer sees few keys.
func TestAnchorsFollowSuspicion(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		var all []*standIn
		infos := make(map[peer.ID]peer.AddrInfo)
		for _, key := range l.evenKeys(200) {
			s := l.standIn(key)
			all, infos[s.ID()] = append(all, s), s.info()
		}
		const honest, searches = 60, 30
		var defected atomic.Bool
		var asked, keysSeen atomic.Int64
		for i, s := range all {
			answerAll(s, func(m *pb.Message) *pb.Message {
				known := all
				if i >= honest && defected.Load() {
					known = all[honest:]
				}
				if i == 0 {
					asked.Add(1)
				}
				if i == 0 && m.GetType() == pb.Message_GET_PROVIDERS {
					keysSeen.Add(1)
				}
				var near []peer.AddrInfo
				for _, p := range kbucket.SortClosestPeers(idsOf(known), kbucket.ConvertKey(string(m.Key)))[:20] {
					near = append(near, infos[p])
				}
				return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers(near)}
			})
		}
		n := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{all[0].info()}})
		search := func() int64 {
			asked.Store(0)
			keysSeen.Store(0)
			for i := range searches {
				n.finds(t, cidOf(t, fmt.Sprint(i)), "")
			}
			return asked.Load()
		}
		time.Sleep(2 * time.Hour)
		if got := search(); n.Attacked() || got >= searches {
			t.Errorf("no attack: suspected %t, and %d of %d searches asked the bootstrap peer", n.Attacked(), got, searches)
		}
		defected.Store(true)
		search()
		if got := search(); !n.Attacked() || got < searches {
			t.Errorf("attack: suspected %t, and %d of %d searches asked the bootstrap peer", n.Attacked(), got, searches)
		}
		if got := keysSeen.Load(); got > searches/3 { // it is among the nearest peers of a tenth
			t.Errorf("the bootstrap peer has seen %d of %d keys", got, searches)
		}
		defected.Store(false)
		if time.Sleep(4 * time.Hour); n.Attacked() {
			t.Error("the suspicion outlasts the attack")
		}
	})
}

func TestSharedSubnetsAreNoAttack(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		var all []*standIn
		infos := make(map[peer.ID]peer.AddrInfo)
		for i, key := range l.evenKeys(200) {
			s := l.standInAt(netip.AddrFrom4([4]byte{30, byte(i % 4), byte(i), 1}), key)
			all, infos[s.ID()] = append(all, s), s.info()
		}
		var asked atomic.Int64
		for i, s := range all {
			answerAll(s, func(m *pb.Message) *pb.Message {
				if i == 0 {
					asked.Add(1)
				}
				var near []peer.AddrInfo
				for _, p := range kbucket.SortClosestPeers(idsOf(all), kbucket.ConvertKey(string(m.Key)))[:20] {
					near = append(near, infos[p])
				}
				return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers(near)}
			})
		}
		n := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{all[0].info()}})
		time.Sleep(2 * time.Hour)
		asked.Store(0)
		const searches = 40
		for i := range searches {
			n.finds(t, cidOf(t, fmt.Sprint(i)), "")
		}
		if n.Attacked() || asked.Load() > searches/2 {
			t.Errorf("suspected %t, and %d searches asked the bootstrap peer %d times", n.Attacked(), searches, asked.Load())
		}
	})
}
