package dht

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"golang.org/x/sync/singleflight"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// answerProvidersMax is how many providers of one answer count. Who has an honest one is
	// asked as well as those who invent thousands.
	answerProvidersMax = 32
	// answerTime is for one message, and its answer.
	answerTime = 10 * time.Second
	// idleTime is for how long a stream is kept for the next question. It costs the server a goroutine,
	// and a new one costs no round trip.
	idleTime = 2 * time.Second
	// recordsIdleTime replaces it after records, which a slow peer may still be reading and echoing. Peers
	// end a stream after a minute.
	recordsIdleTime = 45 * time.Second
	// turnsMax is how many questions to a peer run at once. Of too many streams it would refuse
	// some, and whoever refuses leaves the routing table.
	turnsMax = 8
)

// truncateAnswer leaves of an answer what counts, so that nobody can use a search up by naming many.
func truncateAnswer(answer *pb.Message) {
	if p := answer.ProviderPeers; len(p) > answerProvidersMax {
		rand.Shuffle(len(p), func(i, j int) { p[i], p[j] = p[j], p[i] })
		answer.ProviderPeers = p[:answerProvidersMax]
	}
	answer.CloserPeers = answer.CloserPeers[:min(len(answer.CloserPeers), replicas)]
}

// messageSender asks other peers what the DHT wants to know, and keeps a stream to each for the next
// question. One that has broken is opened again: see orderedSender for those that are not.
type messageSender struct {
	host      *pacer
	protocols []protocol.ID
	ready     <-chan struct{} // closed when questions may be asked
	fault     func(peer.ID)   // hears of malformed answers
	onAnswer  func(from peer.ID, request, answer *pb.Message)
	checks    singleflight.Group // by peer

	mu    sync.Mutex // guards peers, and what is in them
	peers map[peer.ID]*peerState
}

// peerState is a peer that is asked something, or to which a stream is kept.
type peerState struct {
	turns  chan struct{} // holds a token for each question that runs
	asking int           // those that run, or wait for a turn
	idle   *askStream
	expiry *time.Timer // of idle
}

// askStream is a stream on which a peer is asked.
type askStream struct {
	network.Stream
	unread int // records since the last answer, which the peer may have echoed
}

func (s *askStream) idleTime() time.Duration {
	if s.unread > 0 {
		return recordsIdleTime
	}
	return idleTime
}

// request sends a message and reads its answer.
func (s *askStream) request(m *pb.Message) (*pb.Message, error) {
	if err := write(s, m); err != nil {
		return nil, err
	}
	records := s.unread
	s.unread = 0
	return readAnswer(s, records)
}

func (d *DHT) newMessageSender(protocols []protocol.ID, ready <-chan struct{}) *messageSender {
	return &messageSender{host: d.pacer, protocols: protocols, ready: ready, fault: d.o.Fault, onAnswer: d.noteAnswer, peers: make(map[peer.ID]*peerState)}
}

// SendMessage implements pb.MessageSender.
func (a *messageSender) SendMessage(ctx context.Context, p peer.ID, m *pb.Message) error {
	return a.use(ctx, p, func(s *askStream) error {
		if s.unread == echoesMax { // any answer comes after the last echo
			if _, err := s.request(findNode(p)); err != nil {
				return err
			}
		}
		s.unread++
		return write(s, m)
	})
}

// ask sends a request, and returns what counts of its answer.
func (a *messageSender) ask(ctx context.Context, p peer.ID, m *pb.Message) (*pb.Message, error) {
	var answer *pb.Message
	var began time.Time
	err := a.use(ctx, p, func(s *askStream) (err error) {
		began = time.Now() // waiting for a turn is not the peer's latency
		answer, err = s.request(m)
		return err
	})
	if errors.Is(err, proto.Error) {
		a.fault(p)
	}
	if err != nil {
		return nil, err
	}
	a.host.Peerstore().RecordLatency(p, time.Since(began))
	truncateAnswer(answer)
	a.onAnswer(p, m, answer)
	return answer, nil
}

// write writes a message at once: its length would else be a packet of its own.
func write(s network.Stream, m *pb.Message) error {
	size := proto.Size(m)
	b, err := proto.MarshalOptions{}.MarshalAppend(binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen32+size), uint64(size)), m)
	if err == nil {
		_, err = s.Write(b)
	}
	return err
}

// use lets f use a stream to a peer when it is its turn, and another if that was an old one that
// has broken.
func (a *messageSender) use(ctx context.Context, p peer.ID, f func(*askStream) error) error {
	if !notify.Wait(ctx, a.ready) {
		return ctx.Err()
	}
	if err := a.host.dialInTurn(ctx, peer.AddrInfo{ID: p}); err != nil {
		return err
	}
	to := a.enter(p)
	defer a.leave(p, to)
	select {
	case to.turns <- struct{}{}:
		defer func() { <-to.turns }()
	case <-ctx.Done():
	}
	if ctx.Err() != nil { // it may be both
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	if s := a.take(to); s != nil && a.try(ctx, to, s, f) == nil {
		return nil
	}
	s, err := a.host.NewStream(ctx, p, a.protocols...)
	if err != nil {
		return err
	}
	return a.try(ctx, to, &askStream{Stream: s}, f)
}

// try lets f use a stream until ctx ends, and keeps it if that goes well.
func (a *messageSender) try(ctx context.Context, to *peerState, s *askStream, f func(*askStream) error) error {
	err := useOrReset(ctx, s, func() error { return f(s) })
	if err == nil {
		a.keep(to, s)
	}
	return err
}

// useOrReset calls use, and resets the stream if that fails or ctx ends first.
func useOrReset(ctx context.Context, s network.Stream, use func() error) error {
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	err := use()
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = s.Reset()
	}
	return err
}

// enter notes that somebody asks a peer.
func (a *messageSender) enter(p peer.ID) *peerState {
	a.mu.Lock()
	defer a.mu.Unlock()
	to := a.peers[p]
	if to == nil {
		to = &peerState{turns: make(chan struct{}, turnsMax)}
		a.peers[p] = to
	}
	to.asking++
	return to
}

// leave forgets a peer whom nobody asks, and to whom no stream is kept.
func (a *messageSender) leave(p peer.ID, to *peerState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	to.asking--
	if to.asking == 0 && to.idle == nil && a.peers[p] == to {
		delete(a.peers, p)
	}
}

// take returns the stream that is kept, or nil.
func (a *messageSender) take(to *peerState) *askStream {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := to.idle
	to.idle = nil
	if s != nil {
		to.expiry.Stop()
	}
	return s
}

// keep keeps a stream for the next question, if there is none yet and the peer is connected.
func (a *messageSender) keep(to *peerState, s *askStream) {
	a.mu.Lock()
	kept := to.idle == nil && !s.Conn().IsClosed()
	if kept {
		to.idle, to.expiry = s, time.AfterFunc(s.idleTime(), func() { a.closeIdle(s.Conn().RemotePeer()) })
	}
	a.mu.Unlock()
	if !kept {
		_ = s.Close()
	}
}

// closeIdle closes the stream that is kept to a peer.
func (a *messageSender) closeIdle(p peer.ID) {
	to := a.enter(p)
	s := a.take(to)
	a.leave(p, to)
	if s != nil {
		_ = s.Close()
	}
}

// OnDisconnect implements pb.MessageSenderWithDisconnect.
func (a *messageSender) OnDisconnect(_ context.Context, p peer.ID) { a.closeIdle(p) }
