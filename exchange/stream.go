package exchange

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/exchange/flow"
	"github.com/p2pnode/p2pnode/exchange/frame"
	"github.com/p2pnode/p2pnode/exchange/wire"
)

// dataStreamsMax is how many streams carry blocks to one peer. On a long path one is
// not enough: yamux loses half of a stream's window as it grows (the credit that
// was due is left out of the update that announces the growth), so that the
// sender stands still for a round trip after each window.
const dataStreamsMax = 4

// streamPool holds the streams that carry blocks to one peer.
type streamPool struct {
	protocols []protocol.ID
	slots     chan struct{} // a token for each stream that nobody writes on

	mu     sync.Mutex   // guards the following fields
	all    []*outStream // made when they are needed: most peers get no blocks
	idle   []*outStream // the last was used last
	closed bool
}

func newStreamPool(protocols []protocol.ID) *streamPool {
	ls := &streamPool{protocols: protocols, slots: make(chan struct{}, dataStreamsMax)}
	for range dataStreamsMax {
		ls.slots <- struct{}{}
	}
	return ls
}

// close ends the streams. Writes under way fail.
func (ls *streamPool) close() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.closed = true
	for _, l := range ls.all {
		l.close()
	}
}

// take waits for a stream that nobody writes on, and prefers the one that was used
// last: its window has grown.
func (ls *streamPool) take(ctx context.Context) (*outStream, error) {
	select {
	case <-ls.slots:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if n := len(ls.idle); n > 0 {
		l := ls.idle[n-1]
		ls.idle = ls.idle[:n-1]
		return l, nil
	}
	l := newOutStream(ls.protocols)
	l.closed, l.blocks = ls.closed, true
	ls.all = append(ls.all, l)
	return l, nil
}

func (ls *streamPool) giveBack(l *outStream) {
	ls.mu.Lock()
	ls.idle = append(ls.idle, l)
	ls.mu.Unlock()
	ls.slots <- struct{}{}
}

// outStream is a stream to a peer that is opened on demand, and again after it breaks. One
// message is written at a time.
type outStream struct {
	protocols []protocol.ID
	// ordered has a write fail if the stream of those before has broken: what they
	// said may not have arrived, and means nothing without.
	ordered bool
	turn    chan struct{} // holds a token while nobody writes
	blocks  bool          // it carries blocks, which are paced

	mu     sync.Mutex // guards the following fields
	open   *stream
	closed bool
}

// stream writes messages of bitswap, or frames, as its protocol is.
type stream struct {
	network.Stream
	messages *wire.Writer
	frames   *frame.Writer

	pacers []*pacer  // that hold for this message
	due    time.Time // the deadline of the message that is written

	reset sync.Once
	gone  chan struct{} // closed when the stream was reset
}

// Reset ends the stream. A Write that waits for the pacer ends too.
func (s *stream) Reset() error {
	s.reset.Do(func() { close(s.gone) })
	return s.Stream.Reset()
}

// Write writes in pieces, each of which may have to wait for the pacer.
func (s *stream) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		piece := p[n:min(len(p), n+pieceSize)]
		for _, pacer := range s.pacers {
			if pacer.get() > 0 {
				piece = piece[:min(len(piece), paceSize)]
				// The time that passes is not the peer's.
				s.expect(s.due.Add(pacer.pass(len(piece), s.gone, func() {})))
			}
		}
		var m int
		m, err = s.Stream.Write(piece)
		n += m
	}
	return n, err
}

// expect has writes fail at the given time.
func (s *stream) expect(due time.Time) {
	s.due = due
	s.SetWriteDeadline(due)
}

func newOutStream(protocols []protocol.ID) *outStream {
	l := &outStream{protocols: protocols, turn: make(chan struct{}, 1)}
	l.turn <- struct{}{}
	return l
}

func (l *outStream) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.open != nil {
		l.open.Reset()
	}
}

func (l *outStream) current() *stream {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open
}

// replace resets the open stream, and uses s from now on.
func (l *outStream) replace(s *stream) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed && s != nil {
		s.Reset()
		return network.ErrReset
	}
	if l.open != nil {
		l.open.Reset()
	}
	l.open = s
	return nil
}

// write has put write about size bytes on the stream to p. broken says that the stream of
// what was written before had broken: the last of it may not have arrived.
func (x *Exchange) write(ctx context.Context, p peer.ID, l *outStream, size int, put func(*stream) error) (broken bool, err error) {
	select {
	case <-l.turn:
		defer func() { l.turn <- struct{}{} }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	s := l.current()
	if s != nil {
		// The stream may have broken while nobody used it; then once more.
		err := x.writeOn(ctx, l, s, size, put)
		if err == nil || ctx.Err() != nil {
			return false, err
		}
		if broken = true; l.ordered {
			l.replace(nil)
			return broken, fmt.Errorf("write to %s: %w", p, err)
		}
	}
	s, err = x.openStream(ctx, p, l)
	if err == nil {
		err = l.replace(s)
	}
	if err != nil {
		return broken, fmt.Errorf("open stream to %s: %w", p, err)
	}
	if err := x.writeOn(ctx, l, s, size, put); err != nil {
		l.replace(nil)
		return broken, fmt.Errorf("write to %s: %w", p, err)
	}
	return broken, nil
}

// writeBlocks is write on a free stream of the pool.
func (x *Exchange) writeBlocks(ctx context.Context, p peer.ID, pool *streamPool, size int, put func(*stream) error) error {
	l, err := pool.take(ctx)
	if err != nil {
		return err
	}
	defer pool.giveBack(l)
	_, err = x.write(ctx, p, l, size, put)
	return err
}

func (x *Exchange) openStream(ctx context.Context, p peer.ID, l *outStream) (*stream, error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "exchange"), openTime)
	defer cancel()
	s, err := x.host.NewStream(ctx, p, l.protocols...)
	if err != nil {
		return nil, err
	}
	out := &stream{Stream: s, gone: make(chan struct{})}
	if s.Protocol() == frame.Protocol {
		out.frames = frame.NewWriter(out)
	} else {
		out.messages = wire.NewWriter(out, string(s.Protocol()))
	}
	return out, nil
}

func (x *Exchange) writeOn(ctx context.Context, l *outStream, s *stream, size int, put func(*stream) error) error {
	stop := context.AfterFunc(ctx, func() { s.Reset() })
	defer stop()
	if l.blocks {
		s.pacers = x.pacers(s.Conn())
	}
	s.expect(time.Now().Add(timeFor(size)))
	return put(s)
}

// pacers returns those that hold for blocks on a connection.
func (x *Exchange) pacers(c network.Conn) []*pacer {
	switch private := near(c.RemoteMultiaddr()); {
	case flow.OnLAN(private, x.host.Peerstore().LatencyEWMA(c.RemotePeer())):
		return nil
	case private:
		return []*pacer{x.brake}
	}
	return []*pacer{x.up, x.brake}
}
