package exchange

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

// inbound holds the limits that one peer's inbound streams share.
type inbound struct {
	streams int                 // open; guarded by Exchange.mu
	readers *semaphore.Weighted // slots for streams
	bodies  *semaphore.Weighted // slots for messages of over smallMax
	entries *rate.Limiter       // of bitswap
	leaves  *rate.Limiter       // of the leaves that frames name; see leavesOf
	account missAccount         // of misses in both protocols

	// Its large messages, guarded by Exchange.mu; see estimate.go.
	unfinished  map[*inStream]time.Time // when each began
	slowEndedAt time.Time
	cutOff      bool // the last one was too slow
}

// listen subscribes to the host's peer events and registers the stream handlers.
func (x *Exchange) listen(ctx context.Context) error {
	// Every event leads to the same refresh, which reads the peer's current state from the host. Only a closed
	// connection is reported as such: the peer may still have others, and then the host has no event for it.
	sub, err := x.host.EventBus().Subscribe([]any{
		new(event.EvtPeerConnectednessChanged),
		new(event.EvtPeerIdentificationCompleted),
		new(event.EvtPeerProtocolsUpdated),
	})
	if err != nil {
		return fmt.Errorf("subscribe to host events: %w", err)
	}
	closings := &network.NotifyBundle{DisconnectedF: func(_ network.Network, c network.Conn) {
		x.spawn(func() { x.post(ctx, func(ctx context.Context, d *driver) { d.connClosed(ctx, c) }) })
	}}

	x.spawn(func() {
		defer sub.Close()
		x.host.Network().Notify(closings)
		defer x.host.Network().StopNotify(closings)
		for {
			select {
			case <-ctx.Done():
				return
			case e := <-sub.Out():
				var p peer.ID
				switch e := e.(type) {
				case event.EvtPeerConnectednessChanged:
					p = e.Peer
				case event.EvtPeerIdentificationCompleted:
					p = e.Peer
				case event.EvtPeerProtocolsUpdated:
					p = e.Peer
				}
				x.post(ctx, refresh{p})
			}
		}
	})

	for _, id := range x.spoken() {
		x.host.SetStreamHandler(id, func(s network.Stream) {
			if !x.spawn(func() { x.receive(ctx, s) }) {
				s.Reset()
			}
		})
	}

	// Peers that connected before the subscription may cause no event.
	x.spawn(func() {
		for _, p := range x.host.Network().Peers() {
			x.post(ctx, refresh{p})
		}
	})
	return nil
}

func (x *Exchange) unlisten() {
	for _, id := range x.spoken() {
		x.host.RemoveStreamHandler(id)
	}
}

// spoken lists the protocols that this exchange serves.
func (x *Exchange) spoken() []protocol.ID {
	if x.o.Links == nil {
		return protocols
	}
	return Protocols()
}

// enterStream counts a new inbound stream. It returns nil if the peer has too many.
func (x *Exchange) enterStream(p peer.ID) *inbound {
	x.mu.Lock()
	defer x.mu.Unlock()
	in := x.inbound[p]
	if in == nil {
		in = &inbound{
			readers: semaphore.NewWeighted(readersMax), bodies: semaphore.NewWeighted(upload.PathDepthMax),
			entries: rate.NewLimiter(entryRateMax, entryBurst), leaves: rate.NewLimiter(leafRateMax, leafBurst),
			unfinished: make(map[*inStream]time.Time),
		}
		x.inbound[p] = in
	}
	if in.streams >= streamsMax {
		return nil
	}
	in.streams++
	return in
}

func (x *Exchange) leaveStream(p peer.ID, in *inbound) {
	x.mu.Lock()
	in.streams--
	x.mu.Unlock()
	x.forgetInbound(p)
}

// forgetInbound frees a peer's limits once it is gone. Any sooner, a new stream would reset them.
func (x *Exchange) forgetInbound(p peer.ID) {
	if x.connected(p) {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if in := x.inbound[p]; in != nil && in.streams == 0 {
		delete(x.inbound, p)
	}
}

// receive reads a stream once a reader slot is free. Until then the stream costs only its flow-control window.
func (x *Exchange) receive(ctx context.Context, s network.Stream) {
	// Admit the stream: its peer must be within streamsMax and not banned, and a slot must come free within turnTime.
	p := s.Conn().RemotePeer()
	in := x.enterStream(p)
	if in == nil {
		x.log.Debug("too many streams", "peer", p)
		s.Reset()
		return
	}
	defer x.leaveStream(p, in)

	turn, cancel := context.WithTimeout(ctx, turnTime)
	defer cancel()
	if x.isBanned(p) || in.readers.Acquire(turn, 1) != nil {
		s.Reset()
		return
	}
	defer in.readers.Release(1)

	// A read does not watch ctx, so a reset has to end it. Answers leave on streams of our own, never on this one.
	stop := context.AfterFunc(ctx, func() { s.Reset() })
	defer stop()
	s.CloseWrite()

	// The peer may be faster than the host's identification of it.
	x.host.Peerstore().AddProtocols(p, s.Protocol())
	x.post(ctx, refresh{p})

	r := &inStream{inbound: in, x: x, peer: p, stream: s, reader: wire.NewReader(netpath.Reader(x.host, s))}
	take := r.takeMessage
	if carriesFrames(s) {
		take = r.takeFrame
	}
	var err error
	for err == nil {
		err = r.read(ctx, take)
	}

	if carriesFrames(s) {
		x.post(ctx, func(ctx context.Context, d *driver) { d.inboundEnded(ctx, p, s, err) })
	}
	x.endRead(s, err)
	if listed, _ := x.host.Peerstore().FirstSupportedProtocol(p, s.Protocol()); listed == "" {
		x.post(ctx, refresh{p}) // only the stream showed that it speaks the protocol
	}
}

// inStream reads length-prefixed messages of either protocol.
type inStream struct {
	*inbound
	x      *Exchange
	peer   peer.ID
	stream network.Stream
	reader *wire.Reader

	// The message that is being read.
	data   []byte
	buffer *recycle.Buffer // of data; only a leaf's is ever released
}

// allocate returns the memory for a message, or for its beginning.
func (r *inStream) allocate(size int) []byte {
	r.data, r.buffer = r.x.buffers.Get(size)
	return r.data
}

// endRead closes or resets a stream that cannot be read further, and reports the peer if err is its fault.
func (x *Exchange) endRead(s network.Stream, err error) {
	p := s.Conn().RemotePeer()
	switch {
	case errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
		s.Close()
		return
	case errors.Is(err, wire.ErrBlockSize): // no fault of the peer's
	case errors.Is(err, wire.ErrMalformed) || errors.Is(err, wire.ErrLimit) || errors.Is(err, frame.ErrMalformed) || errors.Is(err, frame.ErrLimit):
		x.report(p, fault.ExchangeMalformed)
	case errors.Is(err, errSlow):
		x.report(p, fault.ExchangeSlow)
	}
	x.log.Debug("read stream", "peer", p, "protocol", s.Protocol(), "err", err)
	s.Reset()
}

var errSlow = errors.New("message too slow")

func isTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout()
}

// takeMessage passes a bitswap message on: wants and presences at once and in order, blocks
// through the hashers.
func (r *inStream) takeMessage(ctx context.Context, buf []byte) (blocks bool, err error) {
	err = wire.DecodeParts(buf, func(m wire.Message) error {
		payloads, size := m.Payloads, 0
		if err := r.takeLists(ctx, &m); err != nil || len(payloads) == 0 {
			return err
		}
		for i := range payloads {
			size += len(payloads[i].Data)
		}
		blocks = true
		return r.x.hash(ctx, hashJob{size: int64(size), identify: func() bitswap.Received { return r.identify(payloads, size) }})
	})
	return blocks, err
}

// takeLists passes a bitswap message's wantlist entries and its HAVEs and DONT_HAVEs to the driver, as one event. It
// first waits for the rate limits, which slows the reading from a peer that sends too many.
func (r *inStream) takeLists(ctx context.Context, m *wire.Message) error {
	e := bitswap.Received{Peer: r.peer, Conn: r.stream.Conn().ID(), Full: m.Full, Entries: make([]bitswap.Entry, len(m.Entries))}
	wants := 0
	for i, entry := range m.Entries {
		e.Entries[i] = bitswap.Entry(entry)
		if !entry.Cancel {
			wants++
		}
	}
	for _, c := range m.Presences {
		if c.Have {
			e.Haves = append(e.Haves, c.Cid)
		} else {
			e.DontHaves = append(e.DontHaves, c.Cid)
		}
	}
	if err := r.entries.WaitN(ctx, min(len(m.Entries)+len(m.Presences), entryBurst)); err != nil {
		return err
	}
	if err := r.x.missGate.pass(ctx, &r.account, wants); err != nil {
		return err
	}
	if m.Full || len(m.Entries)+len(m.Presences) > 0 {
		return r.x.post(ctx, e)
	}
	return nil
}

// identify hashes payloads of size bytes in all, except those with a hash function that no recent want has used.
func (r *inStream) identify(payloads []wire.Payload, size int) bitswap.Received {
	e := bitswap.Received{Peer: r.peer}
	for _, p := range payloads {
		if !r.x.wantedHashes.has(p.Prefix) {
			e.JunkSize += len(p.Data)
			continue
		}
		if len(p.Data) < size/2 {
			p.Data = bytes.Clone(p.Data) // or a small block would keep the whole message in memory
		}
		if b, err := p.Block(); err == nil {
			e.Blocks = append(e.Blocks, b)
		} else {
			e.JunkSize += len(p.Data)
		}
	}
	return e
}
