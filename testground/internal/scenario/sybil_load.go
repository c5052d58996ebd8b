package scenario

import (
	"bytes"
	"io"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// dhtLoad counts the DHT requests that each peer receives, by their keys.
type dhtLoad struct {
	mu       sync.Mutex // guards requests
	requests map[*sim.Peer]map[string]int
}

// watch counts the requests to a running peer, on a network whose streams can be read.
func (l *dhtLoad) watch(p *sim.Peer) {
	nic, readable := p.NIC().(*fabric.NIC)
	if !readable {
		return
	}
	count := func(key []byte) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.requests[p] == nil {
			l.requests[p] = make(map[string]int)
		}
		l.requests[p][string(key)]++
	}
	nic.TapInbound(func() io.Writer { return &requestTap{count: count} })
}

// busiest returns the most requests that one of the peers has received, and the most of the CIDs that one has seen.
func (l *dhtLoad) busiest(peers []*sim.Peer, cids []cid.Cid) (requests, seen int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range peers {
		sum := 0
		for _, n := range l.requests[p] {
			sum += n
		}
		requests = max(requests, sum)
		unseen := func(c cid.Cid) bool { return l.requests[p][string(c.Hash())] == 0 }
		seen = max(seen, len(slices.DeleteFunc(slices.Clone(cids), unseen)))
	}
	return requests, seen
}

// measureLoad records the load of the whole run, in which these CIDs were provided and looked up.
func (s *sybilRun) measureLoad(cids []cid.Cid) {
	requests, _ := s.load.busiest(s.honest, nil)
	s.Measure.Add("busiest_requests", s.Net.Age(), -1, float64(requests))
	requests, seen := s.load.busiest(s.gates, cids)
	s.Measure.Add("bootstrap_requests", s.Net.Age(), -1, float64(requests))
	s.Measure.Add("bootstrap_keys_share", s.Net.Age(), -1, share(seen, len(cids)))
}

// requestTap reads the opener's side of a stream.
type requestTap struct {
	count    func(key []byte)
	protocol protocol.ID // "" until it is proposed
	unread   []byte
}

func (t *requestTap) Write(b []byte) (int, error) {
	t.unread = append(t.unread, b...)
	for t.protocol == "" || isDHT(t.protocol) {
		frame, size := protowire.ConsumeBytes(t.unread)
		if size < 0 {
			return len(b), nil
		}
		t.unread = t.unread[size:]
		if t.protocol != "" {
			var m pb.Message
			_ = proto.Unmarshal(frame, &m) // a malformed request counts too
			t.count(m.Key)
		} else if name := protocol.ID(bytes.TrimSpace(frame)); name != multistream.ProtocolID {
			t.protocol = name
		}
	}
	t.unread = nil
	return len(b), nil
}
