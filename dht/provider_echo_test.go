package dht_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-msgio/pbio"

	"github.com/p2pnode/p2pnode/dht"
)

// TestServerThatEchoes provides and reprovides through a server that follows the specification.
func TestServerThatEchoes(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		const count = 6000 // their echoes exceed the window of a stream
		const interval = 10 * time.Minute
		h := l.host(nil)
		defer h.Close()
		info := peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()}
		self := pb.RawPeerInfosToPBPeers([]peer.AddrInfo{info})
		var records, faults atomic.Int64
		h.SetStreamHandler("/p2pnode/kad/1.0.0", func(s network.Stream) {
			defer s.Close()
			r, w := pbio.NewDelimitedReader(s, network.MessageSizeMax), pbio.NewDelimitedWriter(s)
			for m := new(pb.Message); r.ReadMsg(m) == nil; {
				if m.GetType() == pb.Message_ADD_PROVIDER {
					records.Add(1)
				} else {
					m.CloserPeers, m.ProviderPeers = self, self
				}
				if w.WriteMsg(m) != nil {
					return
				}
			}
		})
		n := l.start(nil, dht.Options{Bootstrap: []peer.AddrInfo{info}, OnFault: func(peer.ID, dht.FaultKind) { faults.Add(1) }}.WithReprovideInterval(interval))
		time.Sleep(time.Second)
		var cids []cid.Cid
		for i := range count {
			cids = append(cids, cidOf(t, fmt.Sprint(i)))
		}
		if err := n.Provide(t.Context(), cids...); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if s := n.Stats(); s.Provided != count || s.ProvidesFailed != 0 || records.Load() != count {
			t.Errorf("%d records have arrived: %+v", records.Load(), s)
		}
		for began := time.Now(); n.Stats().ProvidesDone < 2*count && time.Since(began) < 2*interval; {
			time.Sleep(time.Second)
		}
		if !n.finds(t, cidOf(t, "theirs"), h.ID()) {
			t.Error("an echo was taken for the answer to a lookup")
		}
		if records.Load() != 2*count || faults.Load() != 0 {
			t.Errorf("%d of %d records have arrived, with %d faults", records.Load(), 2*count, faults.Load())
		}
	})
}

// TestNoEchoIsSent asks as kad-dht's client does, which takes the next message for its answer.
func TestNoEchoIsSent(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		n, h := l.start(nil, dht.Options{}), l.host(nil)
		defer h.Close()
		if err := h.Connect(t.Context(), n.info()); err != nil {
			t.Fatal(err)
		}
		s, err := h.NewStream(t.Context(), n.host.ID(), "/p2pnode/kad/1.0.0")
		if err != nil {
			t.Fatal(err)
		}
		record := pb.NewMessage(pb.Message_ADD_PROVIDER, cidOf(t, "x").Hash(), 0)
		record.ProviderPeers = pb.RawPeerInfosToPBPeers([]peer.AddrInfo{{ID: h.ID(), Addrs: h.Addrs()}})
		for _, m := range []*pb.Message{record, pb.NewMessage(pb.Message_GET_PROVIDERS, record.Key, 0)} {
			if err := pbio.NewDelimitedWriter(s).WriteMsg(m); err != nil {
				t.Fatal(err)
			}
		}
		var answer pb.Message
		err = pbio.NewDelimitedReader(s, network.MessageSizeMax).ReadMsg(&answer)
		if err != nil || answer.GetType() != pb.Message_GET_PROVIDERS || len(answer.ProviderPeers) != 1 {
			t.Errorf("answer %v, %v", &answer, err)
		}
	})
}
