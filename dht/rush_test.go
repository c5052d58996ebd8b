package dht_test

import (
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// Twenty peers dial a node and fill its first bucket. They then name ten others, which get slots only
// during the node's first refresh, and never those of saved peers.
func TestRushersGiveWay(t *testing.T) {
	for name, c := range map[string]struct{ refreshed, restart, admitted bool }{
		"new":         {admitted: true},
		"established": {refreshed: true},
		"restarted":   {restart: true},
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(t *testing.T, l *lab) {
				key, o := keyWhere(t, func(keyspace.Key) bool { return true }), dht.Options{Store: newStore()}
				n := l.start(key, o)
				var named atomic.Value
				named.Store([]peer.AddrInfo{n.info()})
				rushers, others := l.farFrom(n, 20, "70.%d.0.1", &named), l.farFrom(n, 10, "30.%d.0.1", &named)
				if c.refreshed {
					if err := rushers[0].Connect(t.Context(), n.info()); err != nil {
						t.Fatal(err)
					}
					time.Sleep(2 * time.Minute)
				}
				for _, s := range rushers {
					go s.Connect(t.Context(), n.info()) // the table's size shows a failure
				}
				time.Sleep(5 * time.Second)
				if c.restart {
					n.stop()
					n = l.start(key, o)
				}
				var infos []peer.AddrInfo
				for _, s := range others {
					infos = append(infos, s.info())
				}
				named.Store(infos)
				time.Sleep(time.Hour)
				admitted := 0
				for _, s := range others {
					if n.Knows(s.ID()) {
						admitted++
					}
				}
				if size := n.Stats().TableSize; size != 20 || c.admitted != (admitted > 0) {
					t.Errorf("%d of the table's %d peers did not rush", admitted, size)
				}
			})
		})
	}
}

// farFrom starts servers of n's first bucket, which answer with the peers in named.
func (l *lab) farFrom(n *labNode, count int, format string, named *atomic.Value) (servers []*standIn) {
	self := keyspace.Of([]byte(n.host.ID()))
	for i := range count {
		key := keyWhere(l.t, func(k keyspace.Key) bool { return keyspace.CommonPrefixLen(self, k) == 0 })
		s := l.standInAt(netip.MustParseAddr(fmt.Sprintf(format, i+1)), key)
		answerAll(s, func(*pb.Message) *pb.Message {
			return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers(named.Load().([]peer.AddrInfo))}
		})
		servers = append(servers, s)
	}
	return servers
}
