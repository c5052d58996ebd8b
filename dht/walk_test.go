package dht_test

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// servers opens hosts that each name all the others, and counts their requests of one type.
func (l *lab) servers(count int, of pb.Message_MessageType, providers ...peer.AddrInfo) ([]peer.AddrInfo, *atomic.Int64, func()) {
	infos, requests := make([]peer.AddrInfo, count), new(atomic.Int64)
	var closers []func() error
	for i := range infos {
		h := l.host(nil)
		infos[i], closers = peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()}, append(closers, h.Close)
		answerAll(h, func(m *pb.Message) *pb.Message {
			if m.GetType() == of {
				requests.Add(1)
			}
			return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers(infos), ProviderPeers: pb.RawPeerInfosToPBPeers(providers)}
		})
	}
	return infos, requests, func() {
		for _, close := range closers {
			_ = close()
		}
	}
}

// A node that joins takes all its neighbours into its table. With kad-dht's lookups and repeated
// checks, that took six requests for each and more.
func TestJoinAsksLittle(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		const count = 18
		servers, requests, stop := l.servers(count, pb.Message_FIND_NODE)
		defer stop()
		n := l.start(nil, dht.Options{Bootstrap: servers[:1]})
		time.Sleep(5 * time.Second)
		if got := n.Stats().TableSize; got != count {
			t.Errorf("%d peers in the table, want %d", got, count)
		}
		if got := requests.Load(); got > 3*count {
			t.Errorf("%d requests to %d peers", got, count)
		}
	})
}

// A search that a connected peer can end costs one request. One that goes on asks all.
func TestHeadStart(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		const count = 12
		provider := l.host(nil)
		defer provider.Close()
		servers, requests, stop := l.servers(count, pb.Message_GET_PROVIDERS, peer.AddrInfo{ID: provider.ID(), Addrs: provider.Addrs()})
		defer stop()
		n := l.start(nil, dht.Options{Bootstrap: servers[:1]})
		time.Sleep(5 * time.Second)
		for _, search := range []struct {
			all  bool
			want int64
		}{{false, 1}, {true, count}} {
			hash, err := multihash.Sum(fmt.Append(nil, search.all), multihash.SHA2_256, -1)
			if err != nil {
				t.Fatal(err)
			}
			requests.Store(0)
			found := 0
			for p, err := range n.FindProviders(t.Context(), cid.NewCidV1(cid.Raw, hash)) {
				if found++; err != nil || p.ID != provider.ID() {
					t.Fatalf("found %s, %v", p.ID, err)
				}
				if !search.all {
					break
				}
			}
			time.Sleep(time.Second)
			if got := requests.Load(); found != 1 || got != search.want {
				t.Errorf("search to its end %t: %d providers by %d requests, want 1 by %d", search.all, found, got, search.want)
			}
		}
	})
}

func TestWalkConfirmsAProviderRecord(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		const count = 12
		c := cidOf(t, "one record")
		var requests atomic.Int64
		n := l.amongServers(count, func(network.Stream, *pb.Message) {}, func(request, _ *pb.Message) {
			if bytes.Equal(request.Key, c.Hash()) {
				requests.Add(1)
			}
		})

		must.Succeed(t, n.Provide(t.Context(), c))
		testbed.Await(t, deadline, "provide", func() bool { return n.Stats().ProvidesDone > 0 })
		if got := requests.Load(); got != count {
			t.Errorf("got %d requests, want the walk's %d", got, count)
		}
	})
}

// kad-dht answers GET_PROVIDERS with up to 4 MiB.
func TestConfirmationAsksForNoProviders(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		servers, requests, stop := l.servers(12, pb.Message_GET_PROVIDERS)
		defer stop()
		n := l.start(nil, dht.Options{Bootstrap: servers[:1]})
		time.Sleep(5 * time.Second)

		var cids []cid.Cid
		for i := range 200 {
			cids = append(cids, cidOf(t, fmt.Sprint(i)))
		}
		must.Succeed(t, n.Provide(t.Context(), cids...))
		testbed.Await(t, deadline, "provides", func() bool { return int(n.Stats().ProvidesDone) >= len(cids) })
		if got := requests.Load(); got != 0 {
			t.Errorf("got %d requests for providers, want none", got)
		}
	})
}

// A peer that is slower than its earlier answers suggest still ends the search, and gets no second request.
func TestLateHeadStartCounts(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		server := l.host(nil)
		defer server.Close()
		info := []peer.AddrInfo{{ID: server.ID(), Addrs: server.Addrs()}}
		var requests atomic.Int64
		answerAll(server, func(m *pb.Message) *pb.Message {
			if m.GetType() == pb.Message_GET_PROVIDERS {
				requests.Add(1)
				time.Sleep(500 * time.Millisecond)
			}
			return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers(info), ProviderPeers: pb.RawPeerInfosToPBPeers(info)}
		})
		n := l.start(nil, dht.Options{Bootstrap: info})
		time.Sleep(5 * time.Second)

		found := 0
		for _, err := range n.FindProviders(t.Context(), cidOf(t, "late")) {
			must.Succeed(t, err)
			found++
		}
		if got := requests.Load(); found != 1 || got != 1 {
			t.Errorf("got %d providers by %d requests, want 1 by 1", found, got)
		}
	})
}
