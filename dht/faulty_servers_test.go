package dht_test

import (
	"sync/atomic"
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// amongServers starts a node among servers that name each other. hear gets each record, and onRequest each request.
func (l *lab) amongServers(count int, hear func(network.Stream, *pb.Message), onRequest func(request, answer *pb.Message)) *labNode {
	infos := make([]peer.AddrInfo, count)
	for i, key := range l.evenKeys(count) {
		server := l.standIn(key)
		infos[i] = server.info()
		serve(server, hear, func(request *pb.Message) *pb.Message {
			answer := &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers(infos)}
			onRequest(request, answer)
			return answer
		})
	}
	n := l.start(nil, dht.Options{Bootstrap: infos[:1]})
	time.Sleep(5 * time.Second)
	return n
}

// kad-dht resets the stream of a record that it refuses.
func TestRefusedRecordIsRetriedAndEvictsNoServer(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		const count = 6
		var accepts atomic.Bool
		n := l.amongServers(count, func(s network.Stream, _ *pb.Message) {
			if !accepts.Load() {
				s.Reset()
			}
		}, func(_, _ *pb.Message) {})

		must.Succeed(t, n.Provide(t.Context(), cidOf(t, "refused")))
		testbed.Await(t, deadline, "failure", func() bool { return n.Stats().ProvidesFailed > 0 })
		if s := n.Stats(); s.ProvidesDone != 0 || s.TableSize != count {
			t.Errorf("got %d provides and %d servers, want 0 and %d", s.ProvidesDone, s.TableSize, count)
		}

		accepts.Store(true)
		testbed.Await(t, 2*time.Minute, "retry", func() bool { return n.Stats().ProvidesDone > 0 })
	})
}

func TestSilentFirstServerCostsOneRoundTrip(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		provider := l.standIn(l.evenKeys(1)[0]).info()
		var requests atomic.Int64
		n := l.amongServers(6, nil, func(request, answer *pb.Message) {
			if request.GetType() == pb.Message_GET_PROVIDERS && requests.Add(1) == 1 {
				<-t.Context().Done()
			}
			answer.ProviderPeers = pb.RawPeerInfosToPBPeers([]peer.AddrInfo{provider})
		})

		const limit = 120 * time.Millisecond // three round trips
		began := time.Now()
		found := n.finds(t, cidOf(t, "wanted"), provider.ID)
		if took := time.Since(began); !found || took >= limit {
			t.Errorf("found is %t after %v, want true within %v", found, took, limit)
		}
	})
}

func TestHungServerCostsAProvideOneTimeout(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		var hangs atomic.Bool
		var records atomic.Int64
		n := l.amongServers(6, func(_ network.Stream, m *pb.Message) {
			if len(m.ProviderPeers[0].Addrs) > 0 {
				records.Add(1)
			}
		}, func(_, _ *pb.Message) {})
		hung := l.standIn(l.evenKeys(1)[0])
		answerAll(hung, func(*pb.Message) *pb.Message {
			if hangs.Load() {
				<-t.Context().Done()
			}
			return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers([]peer.AddrInfo{l.light[0].info()})}
		})
		must.Do(n.host.Connect(t.Context(), hung.info()))
		time.Sleep(5 * time.Second)

		hangs.Store(true)
		began := time.Now()
		must.Succeed(t, n.Provide(t.Context(), cidOf(t, "x")))
		testbed.Await(t, time.Second, "records", func() bool { return records.Load() >= 6 })
		testbed.Await(t, time.Minute, "provide", func() bool { return n.Stats().ProvidesDone > 0 })
		if took := time.Since(began); took > 11*time.Second {
			t.Errorf("the provide has taken %v", took)
		}
	})
}
