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
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// IdleTimeout is how long a stream may carry nothing.
	IdleTimeout = 20 * time.Second
	// Timeout is how long a pull may take. The commits received until then are kept, and the next pull continues from
	// them.
	Timeout = 5 * time.Minute
)

// ErrUnreachable means that no member of a document could be asked.
var ErrUnreachable = errors.New("no other member of the document is reachable")

// Stream is a libp2p stream with an idle timeout and an overall deadline.
type Stream struct {
	network.Stream
	reader    io.Reader   // of Stream
	probe     func()      // closes the connection if it is dead; nil on the answering side
	inTime    func() bool // cancels ReplyBusyIfLate, and reports whether that was in time; nil without it
	End       time.Time   // the overall deadline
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
	if st.probe != nil {
		defer time.AfterFunc(redial.QuietTime, st.probe).Stop()
	}
	n, err := st.reader.Read(b)
	st.BytesRead += uint64(n)
	return n, err
}

func (st *Stream) Write(b []byte) (int, error) {
	if st.inTime != nil && !st.inTime() {
		return 0, ErrLate
	}
	return st.write(b)
}

func (st *Stream) write(b []byte) (int, error) {
	if err := st.SetWriteDeadline(st.deadline()); err != nil {
		return 0, err
	}
	return st.Stream.Write(b)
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
	st.reader, st.probe = redial.Reader(h, s), func() { redial.Probe(ctx, h, to) }
	if _, err = st.Write(request); err == nil {
		err = s.CloseWrite()
	}
	// A busy peer answers without reading the request, which on QUIC fails the write.
	var answer [1]byte
	if _, unread := io.ReadFull(st, answer[:]); unread != nil {
		st.Release()
		return nil, 0, cmp.Or(err, unread)
	}
	return st, answer[0], nil
}
