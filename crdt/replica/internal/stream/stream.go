// Package stream carries one request about documents and its answer. It wraps a libp2p stream with an idle timeout and
// an overall deadline, so that a slow or dead peer cannot hold a slot for ever. [Request] is the client's side, and
// [New] the server's.
//
// Invariant: no read or write outlasts the timeouts or the context.
package stream

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

const (
	// IdleTimeout is how long a stream may carry nothing. A client waits longer while the peer sends on other streams.
	IdleTimeout = 20 * time.Second
	// Timeout is how long a pull may take. The commits received until then are kept, and the next pull continues from
	// them.
	Timeout = 5 * time.Minute
	// pieceSize is how many bytes are written at once. On a slow line, a larger write would outlast IdleTimeout although it
	// moves, and would keep the other streams of the connection silent.
	pieceSize = 16 << 10
)

// ErrUnreachable means that no member of a document could be asked.
var ErrUnreachable = errors.New("no other member of the document is reachable")

// Stream is a libp2p stream with an idle timeout and an overall deadline.
type Stream struct {
	network.Stream
	reader    io.Reader                  // of Stream
	quiet     func(read <-chan struct{}) // see watchQuiet; nil on the answering side
	inTime    func() bool                // cancels ReplyBusyIfLate, and reports whether that was in time; nil without it
	End       time.Time                  // the overall deadline
	BytesRead uint64
	Stop      func() bool // detaches the stream from its context
	Admitted  func() bool // reports whether the client of a private document still is a member; else nil
}

// New wraps s, and aborts it when ctx ends. The caller must release it.
func New(ctx context.Context, s network.Stream) *Stream {
	st := &Stream{Stream: s, reader: s, End: time.Now().Add(Timeout)}
	st.Stop = context.AfterFunc(ctx, st.Abort)
	return st
}

// Abort resets the stream. Reset fails only if it has ended already.
func (st *Stream) Abort() { _ = st.Reset() }

// Release ends the stream and discards any unread data.
func (st *Stream) Release() {
	st.Stop()
	st.Abort()
}

func (st *Stream) deadline() time.Time {
	idle := time.Now().Add(IdleTimeout)
	if idle.After(st.End) {
		return st.End
	}
	return idle
}

func (st *Stream) Read(b []byte) (int, error) {
	if err := st.SetReadDeadline(st.deadline()); err != nil {
		return 0, err
	}
	if st.quiet != nil {
		read := make(chan struct{})
		defer close(read)
		defer time.AfterFunc(silence.QuietTime, func() { st.quiet(read) }).Stop()
	}
	n, err := st.reader.Read(b)
	st.BytesRead += uint64(n)
	return n, err
}

// watchQuiet runs while an answer is overdue, until read is closed. It has a dead connection closed. While the peer's other
// streams bring data it renews the idle timeout, since on a slow line the answer queues behind that data.
func (st *Stream) watchQuiet(h host.Host, p peer.ID, read <-chan struct{}) {
	liveness.Expect(h, p)
	for since := time.Now(); backoff.SleepUnless(read, silence.QuietTime); since = time.Now() {
		if netpath.HeardSince(h, p, since) {
			_ = st.SetReadDeadline(st.deadline()) // the read reports a stream that has ended
		}
	}
}

func (st *Stream) Write(b []byte) (int, error) {
	if st.inTime != nil && !st.inTime() {
		return 0, ErrLate
	}
	return st.write(b)
}

func (st *Stream) write(b []byte) (written int, _ error) {
	for piece := range slices.Chunk(b, pieceSize) {
		if err := st.SetWriteDeadline(st.deadline()); err != nil {
			return written, err
		}
		n, err := st.Stream.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// Rest reads the remainder of a request or an answer. It stops one byte after the limit most, so that decoding fails.
func (st *Stream) Rest(most int) ([]byte, error) {
	return io.ReadAll(io.LimitReader(st, int64(most)+1))
}

// Reply answers with a status alone.
func (st *Stream) Reply(s wire.Status) {
	if _, err := st.Write([]byte{byte(s)}); err != nil && !errors.Is(err, ErrLate) {
		st.Abort()
	}
}

// Unread makes the next reads return b first.
func (st *Stream) Unread(b []byte) { st.reader = io.MultiReader(bytes.NewReader(b), st.reader) }

// Request sends a request. It returns the first byte of the answer, and the stream with the rest, which the caller must
// Release.
func Request(ctx context.Context, h host.Host, to peer.ID, id protocol.ID, request []byte) (*Stream, byte, error) {
	if err := redial.Direct(ctx, h, to); err != nil {
		return nil, 0, err
	}
	s, err := h.NewStream(ctx, to, id)
	if err != nil {
		return nil, 0, err
	}
	st := New(ctx, s)
	st.reader = netpath.Reader(h, s)
	st.quiet = func(read <-chan struct{}) { st.watchQuiet(h, to, read) }
	if _, err = st.Write(request); err == nil {
		err = s.CloseWrite()
	}
	// A busy peer answers without reading the request, which on QUIC fails the write.
	var answer [1]byte
	if _, unread := io.ReadFull(st, answer[:]); unread != nil {
		st.Release()
		if errors.Is(unread, network.ErrReset) { // on QUIC, the close of a stream that is reset already fails without saying so
			return nil, 0, unread
		}
		return nil, 0, cmp.Or(err, unread)
	}
	return st, answer[0], nil
}
