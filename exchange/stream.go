package exchange

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/exchange/fetch"
	"github.com/p2pnode/p2pnode/internal/exchange/flow"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/internal/net/connstream"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
)

// idleStreamsMax limits the streams that wait on connections which are no longer chosen. Each takes one of the
// peer's readersMax slots.
const idleStreamsMax = 12

var errUnwanted = errors.New("the channel is closed")

// streamPool holds outbound streams to one peer. They are opened on demand, and again after they
// break.
type streamPool struct {
	x         *Exchange
	peer      peer.ID
	protocols []protocol.ID
	paced     bool // the streams carry blocks
	// ordered makes a write fail if the stream of earlier writes has broken: it means nothing
	// without them.
	ordered bool
	// main, if set, holds the connection on which the peer was heard. libp2p may choose an older one that is dead.
	main  *atomic.Pointer[network.Conn]
	size  int64               // streams at most
	slots *semaphore.Weighted // one for each stream
	link  *semaphore.Weighted // size shares for the timed messages that are being written; see sendMessage
	gone  chan struct{}       // closed by close

	mu   sync.Mutex                    // guards the following fields
	idle []*outStream                  // the most recently used is last
	open map[*outStream]network.Stream // the latest of each; nil after close
}

func (x *Exchange) newStreamPool(p peer.ID, protocols []protocol.ID, streams int64) *streamPool {
	return &streamPool{
		x: x, peer: p, protocols: protocols, size: streams,
		slots: semaphore.NewWeighted(streams), link: semaphore.NewWeighted(streams),
		gone: make(chan struct{}), open: make(map[*outStream]network.Stream),
	}
}

// close resets the streams, which fails the writes under way. It is called once.
func (p *streamPool) close() {
	p.mu.Lock()
	open := p.open
	p.open = nil
	p.mu.Unlock()

	// A reset waits while its connection's queue is full, so it must not hold the lock.
	for _, s := range open {
		s.Reset()
	}
	close(p.gone)
}

// track records the stream of s, so that close can reset it. It reports false if the pool is closed.
func (p *streamPool) track(s *outStream, stream network.Stream) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil {
		return false
	}
	p.open[s] = stream
	return true
}

// uses reports whether one of the streams was last opened on c.
func (p *streamPool) uses(c network.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.open {
		if s.Conn().ID() == c.ID() {
			return true
		}
	}
	return false
}

// usedSince reports whether c was chosen for a stream that has been in use after t.
func (p *streamPool) usedSince(c network.Conn, t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for s := range p.open {
		if s.conn == c && (s.lent || s.usedAt.After(t)) {
			return true
		}
	}
	return false
}

// use waits for a free slot and lends f a stream on a connection, or on that of libp2p's choice if on is nil.
// It prefers the most recently used stream, whose window has grown.
func (p *streamPool) use(ctx context.Context, on network.Conn, f func(*outStream) error) error {
	if err := p.slots.Acquire(ctx, 1); err != nil {
		return err
	}
	defer p.slots.Release(1)
	s, moved := p.take(on)
	if moved && s.stream != nil {
		s.finish()
	}
	err := f(s)
	if err != nil {
		p.x.log.Debug("send", "peer", p.peer, "protocol", p.protocols[0], "err", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s.lent, s.usedAt = false, time.Now()
	p.idle = append(p.idle, s)
	return err
}

// take returns a stream for a connection. moved means that it was another connection's, and must be closed first.
func (p *streamPool) take(on network.Conn) (_ *outStream, moved bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := len(p.idle) - 1
	for i >= 0 && p.idle[i].conn != on {
		i--
	}
	if i < 0 && len(p.idle) < idleStreamsMax {
		return &outStream{pool: p, conn: on, lent: true}, false
	}
	moved = i < 0
	i = max(i, 0)
	s := p.idle[i]
	p.idle = slices.Delete(p.idle, i, i+1)
	s.conn, s.lent = on, true
	return s, moved
}

// sendMessage writes a bitswap message of about size bytes. See outStream.send.
//
// A peer that does not keep streams gets a new one for each message. Its timer runs for all of them at once, so a large
// message takes several shares of the link. It frees them before it waits for the peer's confirmation, or else the
// path would carry only one large message per round trip.
func (p *streamPool) sendMessage(ctx context.Context, size int, m *wire.Message) (broken bool, err error) {
	shares := int64(1)
	if !p.x.keepsStreams(p.peer) {
		shares = min(max(1, int64(size)/upload.Quantum), p.size)
	}

	err = p.use(ctx, nil, func(s *outStream) (err error) {
		if err := p.link.Acquire(ctx, shares); err != nil {
			return err
		}
		broken, err = s.send(ctx, size, func() error { return s.messages.Write(m) })
		p.link.Release(shares)

		if err == nil && !p.x.keepsStreams(p.peer) { // opening the stream has awaited the peer's identification
			s.finish()
		}
		return err
	})
	return broken, err
}

// sendFrames writes frames of about size bytes.
func (p *streamPool) sendFrames(ctx context.Context, size int, frames ...frame.Frame) error {
	return p.use(ctx, nil, func(s *outStream) error { return s.sendFrames(ctx, size, frames...) })
}

// outStream is one stream of a pool. Only its borrower touches it.
type outStream struct {
	pool     *streamPool
	stream   network.Stream // nil until it is opened, and after it broke
	messages *wire.Writer   // this or frames, by the protocol
	frames   *frame.Writer

	// The path, as last estimated.
	path   netpath.Estimate
	piece  int // bytes to write at a time
	pathAt time.Time

	// Written under the pool's lock.
	conn   network.Conn // chosen for it, or nil
	lent   bool
	usedAt time.Time // when it was last returned

	// The message that is being written.
	patience time.Duration   // how long each piece may take
	unwanted <-chan struct{} // closed when the rest need not be written; nil if it always must
	route    Route
	left     int // bytes of it that can be overtaken
}

func (s *outStream) sendFrames(ctx context.Context, size int, frames ...frame.Frame) error {
	_, err := s.send(ctx, size, func() error { return s.frames.Write(frames...) })
	return err
}

// send calls put, which writes about size bytes. A stream may break while it is idle, so a failure on an old one is
// retried on a new one. broken then reports that earlier writes may not have arrived.
func (s *outStream) send(ctx context.Context, size int, put func() error) (broken bool, err error) {
	if s.stream != nil {
		err := s.attempt(ctx, size, put)
		broken = err != nil
		if !broken || s.pool.ordered || errors.Is(err, errOvertaken) || ctx.Err() != nil {
			return broken, err
		}
	}
	if err := s.open(ctx); err != nil {
		return broken, fmt.Errorf("open stream to %s: %w", s.pool.peer, err)
	}
	return broken, s.attempt(ctx, size, put)
}

// open opens a stream to the peer without dialling, and makes the writer for the negotiated protocol.
func (s *outStream) open(ctx context.Context) error {
	p := s.pool
	ctx, cancel := netpath.WithTimeout(network.WithNoDial(ctx, "exchange"), p.x.host, p.peer, answerTime)
	defer cancel()
	stream, err := s.newStream(ctx)
	if err != nil {
		return netpath.Err(ctx, err)
	}
	if !p.track(s, stream) {
		stream.Reset()
		return network.ErrReset
	}

	s.stream = stream
	if carriesFrames(stream) {
		s.frames = frame.NewWriter(s)
	} else {
		s.messages = wire.NewWriter(s, string(stream.Protocol()))
	}
	return nil
}

func (s *outStream) newStream(ctx context.Context) (network.Stream, error) {
	p, conn := s.pool, s.conn
	if p.main != nil && p.main.Load() != nil {
		conn = *p.main.Load()
	}

	version := p.x.speaks(p.peer, p.protocols)
	if conn == nil || conn.IsClosed() || version == "" {
		return p.x.host.NewStream(ctx, p.peer, p.protocols...)
	}
	return connstream.Open(ctx, conn, version)
}

// attempt runs put under a deadline, and gives the stream up if it fails.
func (s *outStream) attempt(ctx context.Context, size int, put func() error) error {
	if paths := s.pool.x.o.Paths; paths != nil && s.pool.paced && s.conn == nil {
		paths.Watch(s.stream.Conn())
	}
	s.patience = timeFor(size)
	if carriesFrames(s.stream) { // a swarm peer awaits its answers through an outage, and the transport's backoff after it
		s.patience = max(s.patience, 2*fetch.OutageMax)
	}
	s.unwanted = nil
	if carriesFrames(s.stream) && s.pool.paced {
		s.unwanted = ctx.Done()
		defer interruptWrites(ctx, s.stream)()
	}

	err := put()
	if errors.Is(err, errOvertaken) || errors.Is(err, errUnwanted) {
		s.finish() // a reset would also discard the earlier messages that the peer has not read yet
		return err
	}
	if err != nil {
		s.stream.Reset()
		s.stream = nil
		return fmt.Errorf("write to %s: %w", s.pool.peer, err)
	}
	return nil
}

// interruptWrites ends a stream's running write when ctx ends, unless stop was called before. On a slow line one piece
// takes seconds, in which a sender that has lost a race would go on repeating the winner's bytes.
func interruptWrites(ctx context.Context, stream network.Stream) (stop func()) {
	interrupted := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		stream.SetWriteDeadline(time.Now())
		close(interrupted)
	})
	return func() {
		if !cancel() {
			<-interrupted // or it could end the stream's next message
		}
	}
}

// finish closes the stream after its last message. That waits until the peer has confirmed the
// protocol, so the next message neither overtakes this one nor piles up behind many in a buffer.
func (s *outStream) finish() {
	s.stream.CloseWrite()
	s.stream.Close() // an error says nothing of the message: the peer may have read it and reset the stream
	s.stream = nil
}

// Write writes in pieces, each of which may have to wait for the pacers. Each has a deadline of its own, so the write
// fails if the peer stops reading, but not because the link is slow.
func (s *outStream) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		if s.left > 0 && s.route.Overtaken(s.left) {
			return n, errOvertaken
		}
		piece := p[n:min(len(p), n+s.nextPieceSize())]
		if s.pool.paced {
			for _, pacer := range s.pool.x.pacers(s.stream.Conn()) {
				piece = piece[:min(len(piece), paceSize)]
				pacer.pass(len(piece), s.pool.gone, func() {})
			}
		}

		var m int
		m, err = s.writePiece(piece)
		n += m
		s.left = max(0, s.left-m)
	}
	return n, err
}

// nextPieceSize returns how many bytes to write at a time, and renews the estimate of the path when that is due.
func (s *outStream) nextPieceSize() int {
	if time.Since(s.pathAt) >= progressEvery {
		c := s.stream.Conn()
		s.path, s.piece, s.pathAt = netpath.OfConn(s.pool.x.host, c), netpath.PieceSize(c, pieceSize), time.Now()
	}
	return s.piece
}

// writePiece writes some of a piece. Its deadline is no error if the peer has taken bytes at a source's least rate.
func (s *outStream) writePiece(piece []byte) (int, error) {
	s.stream.SetWriteDeadline(time.Now().Add(s.path.Timeout(s.patience)))
	if notify.Closed(s.unwanted) { // only now, since the new deadline has replaced that of interruptWrites
		return 0, errUnwanted
	}

	n, err := s.stream.Write(piece)
	if isTimeout(err) && notify.Closed(s.unwanted) {
		return n, errUnwanted
	}
	if isTimeout(err) && fetch.TimeAtRateMin(n) >= s.patience {
		return n, nil
	}
	return n, err
}

// pacers returns the pacers that now apply to blocks sent on a connection.
func (x *Exchange) pacers(c network.Conn) (pacers []*pacer) {
	if x.up.get() > 0 && !x.isNear(c) {
		pacers = append(pacers, x.up)
	}
	if x.brake.get() > 0 && !flow.OnLAN(isPrivate(c.RemoteMultiaddr()), x.host.Peerstore().LatencyEWMA(c.RemotePeer())) {
		pacers = append(pacers, x.brake)
	}
	return pacers
}
