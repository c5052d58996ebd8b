package dht_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-msgio/pbio"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// TestAnswersAreBounded asks somebody who names thousands.
func TestAnswersAreBounded(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		liar := l.host(nil)
		defer liar.Close()
		var many []peer.AddrInfo
		for i := range 2000 {
			hash, err := multihash.Sum(fmt.Append(nil, i), multihash.SHA2_256, -1)
			if err != nil {
				t.Fatal(err)
			}
			many = append(many, peer.AddrInfo{ID: peer.ID(hash), Addrs: liar.Addrs()})
		}
		named := pb.RawPeerInfosToPBPeers(many)
		answerAll(liar, func(m *pb.Message) *pb.Message {
			if m.GetType() == pb.Message_GET_PROVIDERS {
				return &pb.Message{ProviderPeers: named}
			}
			return &pb.Message{CloserPeers: pb.RawPeerInfosToPBPeers([]peer.AddrInfo{{ID: liar.ID(), Addrs: liar.Addrs()}})}
		})
		n := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{{ID: liar.ID(), Addrs: liar.Addrs()}}})
		time.Sleep(time.Second)
		found := 0
		for _, err := range n.FindProviders(t.Context(), cidOf(t, "in demand")) {
			if err != nil {
				t.Fatal(err)
			}
			found++
		}
		if found != 32 {
			t.Errorf("%d providers of one answer count", found)
		}
	})
}

// TestBrokenStreams asks a peer that ends each stream after an answer, as peers do with one that
// was not used for a while: each question is answered nevertheless.
func TestBrokenStreams(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		h := l.host(nil)
		defer h.Close()
		provider := pb.RawPeerInfosToPBPeers([]peer.AddrInfo{{ID: h.ID(), Addrs: h.Addrs()}})
		h.SetStreamHandler("/p2pnode/kad/1.0.0", func(s network.Stream) {
			var m pb.Message
			if pbio.NewDelimitedReader(s, network.MessageSizeMax).ReadMsg(&m) == nil {
				_ = pbio.NewDelimitedWriter(s).WriteMsg(&pb.Message{Type: m.Type, CloserPeers: provider, ProviderPeers: provider})
			}
			_ = s.Close()
		})
		n := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{{ID: h.ID(), Addrs: h.Addrs()}}})
		time.Sleep(time.Second)
		for range 3 {
			if !n.finds(t, cidOf(t, "there"), h.ID()) {
				t.Error("no answer")
			}
			time.Sleep(time.Second)
		}
	})
}

// TestManyQuestions has a node look for many things at once in a small network, where all lookups
// ask the same peers: none of them refuses, and leaves the table for that.
func TestManyQuestions(t *testing.T) {
	nodes := swarm(t, 5, dht.Options{})
	n := nodes[4]
	testbed.Await(t, deadline, "full table", func() bool { return n.Stats().TableSize == 4 })

	// The lookups share the processor and end together, so the deadline of a single one does not fit them.
	ctx, cancel := context.WithTimeout(t.Context(), 10*deadline)
	defer cancel()
	var finds sync.WaitGroup
	for i := range 1000 {
		finds.Go(func() {
			for _, err := range n.FindProviders(ctx, cidOf(t, fmt.Sprint(i))) {
				if err != nil {
					t.Error(err)
				}
			}
			if size := n.Stats().TableSize; size < 4 {
				t.Errorf("%d peers are left in the table", size)
			}
		})
	}
	finds.Wait()
}
