package dht

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"golang.org/x/sync/singleflight"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

const (
	// answerProvidersMax is how many providers of one answer are used, so that a peer that invents thousands cannot
	// drown out an honest answer.
	answerProvidersMax = 32
	// answerTime is the timeout for one message and its answer.
	answerTime = 10 * time.Second
	// idleTime is how long a stream is kept for the next request. It costs the server a goroutine, and a new one
	// costs no round trip.
	idleTime = 2 * time.Second
	// turnsMax is how many requests to a peer run at once. A peer refuses excess streams, and a refusal removes it
	// from the routing table.
	turnsMax = 8
)

// truncateAnswer limits the peers in an answer, so that one peer cannot exhaust a search by naming many.
func truncateAnswer(answer *pb.Message) {
	p := answer.ProviderPeers
	rand.Shuffle(len(p), func(i, j int) { p[i], p[j] = p[j], p[i] })
	// Providers with addresses were online a moment ago. They may have left since, so they get only half of the places first.
	preferred := 0
	for i := range p {
		if len(p[i].Addrs) > 0 && preferred < answerProvidersMax/2 {
			p[preferred], p[i] = p[i], p[preferred]
			preferred++
		}
	}
	answer.ProviderPeers = p[:min(len(p), answerProvidersMax)]
	answer.CloserPeers = answer.CloserPeers[:min(len(answer.CloserPeers), replicas)]
}

// messageSender sends the DHT's requests, and keeps one idle stream per peer for the next request. It replaces a
// broken stream with a new one.
type messageSender struct {
	host      *pacer
	protocols []protocol.ID
	ready     <-chan struct{} // closed when requests may be sent
	onFault   fault.Func      // called for each malformed answer
	onAnswer  func(from peer.ID, request, answer *pb.Message)
	checks    singleflight.Group // by peer

	mu    sync.Mutex // guards peers and the fields of its values
	peers map[peer.ID]*peerState
}

// peerState exists while a peer has requests in progress or an idle stream.
type peerState struct {
	turns  chan struct{} // holds a token for each running request
	asking int           // requests that run or wait for a turn
	idle   network.Stream
	expiry *time.Timer // closes idle
}

func (d *DHT) newMessageSender(protocols []protocol.ID, ready <-chan struct{}) *messageSender {
	return &messageSender{host: d.pacer, protocols: protocols, ready: ready, onFault: d.o.OnFault, onAnswer: d.noteAnswer, peers: make(map[peer.ID]*peerState)}
}

// SendMessage implements pb.MessageSender. kad-dht needs it only to provide, which DHT.deliver does instead.
func (a *messageSender) SendMessage(context.Context, peer.ID, *pb.Message) error {
	return errors.ErrUnsupported
}

// ask sends a request, after any provider records on the same stream, and returns its truncated answer.
func (a *messageSender) ask(ctx context.Context, p peer.ID, m *pb.Message, records ...*pb.Message) (*pb.Message, error) {
	var answer *pb.Message
	var began time.Time
	err := a.use(ctx, p, func(s network.Stream) (err error) {
		began = time.Now() // waiting for a turn is not the peer's latency
		answer, err = roundTrip(s, records, m)
		return err
	})
	if errors.Is(err, proto.Error) {
		a.onFault(p, fault.DHTMalformed)
	}
	if err != nil {
		return nil, err
	}
	a.host.Peerstore().RecordLatency(p, time.Since(began))
	truncateAnswer(answer)
	a.onAnswer(p, m, answer)
	return answer, nil
}

// roundTrip sends provider records and a request, and returns the request's answer.
func roundTrip(s network.Stream, records []*pb.Message, request *pb.Message) (*pb.Message, error) {
	if err := write(s, append(slices.Clip(records), request)...); err != nil {
		return nil, err
	}
	return readAnswer(s, len(records))
}

// write sends messages in one Write, so that a length prefix is not a packet of its own.
func write(s network.Stream, messages ...*pb.Message) (err error) {
	var out []byte
	for _, m := range messages {
		out = binary.AppendUvarint(out, uint64(proto.Size(m)))
		out, err = proto.MarshalOptions{}.MarshalAppend(out, m)
		if err != nil {
			return err
		}
	}
	_, err = s.Write(out)
	return err
}

// use waits for a turn and calls f with a stream to the peer. If f fails on a reused stream, it is
// called again with a new one.
func (a *messageSender) use(ctx context.Context, p peer.ID, f func(network.Stream) error) error {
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
	if ctx.Err() != nil { // select may have taken the turn although ctx has ended
		return ctx.Err()
	}

	// The timeout begins only now, so that waiting for a dial or a turn does not count against the peer.
	ctx, cancel := a.host.withTimeout(ctx, answerTime)
	defer cancel()
	if s := a.take(to); s != nil && a.try(ctx, to, s, f) == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	s, err := a.host.NewStream(ctx, p, a.protocols...)
	if err != nil {
		return err
	}
	return a.try(ctx, to, s, f)
}

// try calls f with a stream, and keeps the stream for reuse if f succeeds before ctx ends.
func (a *messageSender) try(ctx context.Context, to *peerState, s network.Stream, f func(network.Stream) error) error {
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
	if !stop() { // the reset has caused any error
		err = ctx.Err()
	}
	if err != nil {
		_ = s.Reset()
	}
	return err
}

// enter registers a request to a peer.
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

// leave undoes enter, and forgets a peer that has neither requests nor an idle stream.
func (a *messageSender) leave(p peer.ID, to *peerState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	to.asking--
	if to.asking == 0 && to.idle == nil && a.peers[p] == to {
		delete(a.peers, p)
	}
}

// take removes and returns the idle stream, or nil.
func (a *messageSender) take(to *peerState) network.Stream {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := to.idle
	to.idle = nil
	if s != nil {
		to.expiry.Stop()
	}
	return s
}

// keep makes s the peer's idle stream. It closes s if there is one already or the connection has closed.
func (a *messageSender) keep(to *peerState, s network.Stream) {
	a.mu.Lock()
	kept := to.idle == nil && !s.Conn().IsClosed()
	if kept {
		to.idle = s
		to.expiry = time.AfterFunc(idleTime, func() { a.closeIdle(s.Conn().RemotePeer()) })
	}
	a.mu.Unlock()
	if !kept {
		_ = s.Close()
	}
}

// closeIdle closes a peer's idle stream.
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
