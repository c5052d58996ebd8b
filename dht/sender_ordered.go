package dht

import (
	"bufio"
	"context"
	"sync"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-msgio/pbio"
)

// orderedSender sends messages over one dedicated stream per peer, and never replaces it, so an answer proves that all
// earlier messages have arrived. messageSender cannot promise that. It opens a new stream when one breaks, or when the
// peer closes it after an idle minute; undelivered messages are then lost, yet the next request is answered.
type orderedSender struct {
	host     host.Host
	protocol protocol.ID

	mu sync.Mutex // guards by
	by map[peer.ID]*orderedStream
}

func newOrderedSender(h host.Host, p protocol.ID) *orderedSender {
	return &orderedSender{host: h, protocol: p, by: make(map[peer.ID]*orderedStream)}
}

// orderedStream is a stream to a peer, opened when it is first used.
type orderedStream struct {
	mu     sync.Mutex // held while a message is written and its answer is read
	stream network.Stream
	out    *bufio.Writer
	sent   int   // records
	unread int   // records since the last answer, which the peer may have echoed
	err    error // the error that broke the stream
}

// SendMessage implements pb.MessageSender. The first message to a peer goes at once. Later ones
// share writes, and go with the next request at the latest.
func (s *orderedSender) SendMessage(ctx context.Context, p peer.ID, m *pb.Message) error {
	return s.use(ctx, p, func(l *orderedStream) error {
		l.unread++
		l.sent++
		if l.sent == 1 {
			return l.writeNow(m)
		}
		return pbio.NewDelimitedWriter(l.out).WriteMsg(m)
	})
}

// writeNow sends a message, after all that wait in the buffer.
func (l *orderedStream) writeNow(m *pb.Message) error {
	if err := pbio.NewDelimitedWriter(l.out).WriteMsg(m); err != nil {
		return err
	}
	return l.out.Flush()
}

// SendRequest implements pb.MessageSender.
func (s *orderedSender) SendRequest(ctx context.Context, p peer.ID, m *pb.Message) (*pb.Message, error) {
	var answer *pb.Message
	err := s.use(ctx, p, func(l *orderedStream) (err error) {
		if err := l.writeNow(m); err != nil {
			return err
		}
		answer, err = readAnswer(l.stream, l.unread)
		l.unread = 0
		return err
	})
	return answer, err
}

// use calls f with the stream to a peer. If f fails or ctx ends, the stream is broken for good.
func (s *orderedSender) use(ctx context.Context, p peer.ID, f func(*orderedStream) error) error {
	s.mu.Lock()
	l := s.by[p]
	if l == nil {
		l = new(orderedStream)
		s.by[p] = l
	}
	s.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stream == nil && l.err == nil {
		l.stream, l.err = s.host.NewStream(ctx, p, s.protocol)
		l.out = bufio.NewWriter(l.stream)
	}
	if l.err != nil {
		return l.err
	}
	l.err = useOrReset(ctx, l.stream, func() error { return f(l) })
	return l.err
}

// close closes all streams. Unconfirmed records may be lost.
func (s *orderedSender) close() {
	for _, l := range s.by {
		if l.stream != nil {
			_ = l.stream.Close() // harmless on a stream that was reset
		}
	}
}
