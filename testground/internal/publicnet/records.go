package publicnet

import (
	"io"
	"maps"
	"slices"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	recordpb "github.com/libp2p/go-libp2p-record/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-msgio/pbio"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

const (
	// Prefix begins the protocol ID of the servers' DHT.
	Prefix      = "/ipfs"
	dhtProtocol = Prefix + "/kad/1.0.0"
	recordLife  = 48 * time.Hour
)

// records are a server's entries under one key.
type records struct {
	providers map[peer.ID]time.Time
	value     *recordpb.Record // the last one, without a check
}

func (s *server) recordsOf(key []byte) *records {
	if s.records == nil {
		s.records = make(map[string]*records)
	}
	if s.records[string(key)] == nil {
		s.records[string(key)] = &records{providers: make(map[peer.ID]time.Time)}
	}
	r := s.records[string(key)]
	maps.DeleteFunc(r.providers, func(_ peer.ID, at time.Time) bool { return time.Since(at) > recordLife })
	return r
}

func (x *session) answerAll(_ string, stream io.ReadWriteCloser) error {
	for requests := pbio.NewDelimitedReader(stream, network.MessageSizeMax); ; {
		m := new(pb.Message)
		if err := requests.ReadMsg(m); err != nil {
			return err
		}
		if x.silent {
			continue
		}
		if answer := x.answer(x.conn.RemotePeer(), m); answer != nil {
			backoff.SleepUnless(x.net.done, x.delay)
			if err := write(stream, answer); err != nil {
				return err
			}
		}
	}
}

// answer returns the reply to a request, or nil to a provider record.
func (s *server) answer(from peer.ID, m *pb.Message) *pb.Message {
	s.net.mu.Lock()
	defer s.net.mu.Unlock()
	answer := &pb.Message{Type: m.Type, Key: m.Key}
	switch m.Type {
	case pb.Message_ADD_PROVIDER:
		if len(m.ProviderPeers) > 0 && len(m.ProviderPeers[0].Addrs) > 0 { // as in kad-dht
			s.recordsOf(m.Key).providers[from] = time.Now()
		}
		return nil
	case pb.Message_PUT_VALUE:
		s.recordsOf(m.Key).value = m.Record
		return m // the echo is the acknowledgement
	case pb.Message_GET_VALUE:
		answer.Record = s.recordsOf(m.Key).value
	case pb.Message_GET_PROVIDERS:
		for p := range s.recordsOf(m.Key).providers {
			answer.ProviderPeers = append(answer.ProviderPeers, s.describeClient(p))
		}
	case pb.Message_FIND_NODE:
		if p := s.describeClient(peer.ID(m.Key)); len(p.Addrs) > 0 {
			answer.CloserPeers = append(answer.CloserPeers, p)
		}
	}
	for _, other := range nearest(s.table(), keyspace.Of(m.Key)) {
		answer.CloserPeers = append(answer.CloserPeers, other.describe())
	}
	return answer
}

func (s *server) describeClient(p peer.ID) *pb.Message_Peer {
	named := &pb.Message_Peer{Id: []byte(p)}
	if c := s.clients[p]; c != nil && (c.conns > 0 || time.Since(c.left) < addrMemory) {
		named.Addrs = c.addrs
	}
	return named
}

// Copies returns how many of the 20 live servers nearest to a key have a provider's record.
func (n *Network) Copies(key []byte, provider peer.ID) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(slices.DeleteFunc(n.holders(key), func(s *server) bool { return s.recordsOf(key).providers[provider].IsZero() }))
}

// AddFormerProvider gives the servers nearest to a key the record of a provider that has left. If it has left just now,
// they still know its addresses.
func (n *Network) AddFormerProvider(key []byte, justNow bool) {
	n.mu.Lock()
	former := n.newServer(traits{})
	holders := n.holders(key)
	n.mu.Unlock()
	for _, s := range holders {
		s.withClient(former.id, func(c *client) {
			s.recordsOf(key).providers[former.id] = time.Now()
			if justNow {
				c.addrs, c.left = former.describe().Addrs, time.Now()
			}
		})
	}
}
