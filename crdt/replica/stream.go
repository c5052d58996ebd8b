package replica

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// idleTimeout is how long a stream may carry nothing.
	idleTimeout = 20 * time.Second
	// pullTimeout is how long a pull may take. What has come is kept, and the next one goes on.
	pullTimeout = 5 * time.Minute
)

// StatusError is a peer's refusal of a request.
type StatusError struct {
	Peer   peer.ID
	Status wire.Status
}

func (e *StatusError) Error() string { return fmt.Sprintf("peer %s answers: %s", e.Peer, e.Status) }

// stream is a libp2p stream with an idle timeout and an overall deadline.
type stream struct {
	network.Stream
	reader    io.Reader // of Stream
	probe     func()    // closes the connection if it is dead; nil on the answering side
	end       time.Time
	bytesRead uint64
	stop      func() bool
	admitted  func() bool // reports whether the client of a private document still is a member; else nil
}

// newStream wraps s, and aborts it when ctx ends. The caller must release it.
func newStream(ctx context.Context, s network.Stream) *stream {
	st := &stream{Stream: s, reader: s, end: time.Now().Add(pullTimeout)}
	st.stop = context.AfterFunc(ctx, st.abort)
	return st
}

// abort resets the stream. Reset fails only if it has ended already.
func (st *stream) abort() { _ = st.Reset() }

// release ends the stream and discards whatever is unread.
func (st *stream) release() {
	st.stop()
	st.abort()
}

func (st *stream) deadline() time.Time {
	idle := time.Now().Add(idleTimeout)
	if idle.After(st.end) {
		return st.end
	}
	return idle
}

func (st *stream) Read(b []byte) (int, error) {
	if err := st.SetReadDeadline(st.deadline()); err != nil {
		return 0, err
	}
	if st.probe != nil {
		defer time.AfterFunc(redial.QuietTime, st.probe).Stop()
	}
	n, err := st.reader.Read(b)
	st.bytesRead += uint64(n)
	return n, err
}

func (st *stream) Write(b []byte) (int, error) {
	if err := st.SetWriteDeadline(st.deadline()); err != nil {
		return 0, err
	}
	return st.Stream.Write(b)
}

// request sends a request about the document. It returns the status of the reply and the stream
// with the rest of it, which the caller must release.
func (d *Doc) request(ctx context.Context, to peer.ID, req wire.Request) (*stream, wire.Status, error) {
	r := d.replica
	req.Topic, req.Proof = wire.Topic(d.id), wire.Proof(d.id, r.o.Host.ID(), to)
	switch {
	case d.private:
		return d.requestPrivate(ctx, to, req)
	case req.Kind == wire.Hello:
		return r.exchange(ctx, to, wire.HelloProtocol, req.Append(nil))
	}
	return r.exchange(ctx, to, wire.Protocol, req.Append(nil))
}

// exchange sends the bytes of a request, and returns what request does.
func (r *Replica) exchange(ctx context.Context, to peer.ID, id protocol.ID, request []byte) (*stream, wire.Status, error) {
	h := r.o.Host
	if err := redial.Direct(ctx, h, to); err != nil {
		return nil, 0, err
	}
	s, err := h.NewStream(ctx, to, id)
	if err != nil {
		return nil, 0, err
	}
	st := newStream(ctx, s)
	st.reader, st.probe = redial.Reader(h, s), func() { redial.Probe(ctx, h, to) }
	if _, err = st.Write(request); err == nil {
		err = s.CloseWrite()
	}
	// A busy peer answers without reading the request, which on QUIC fails the write.
	var answer [1]byte
	if _, unread := io.ReadFull(st, answer[:]); unread != nil {
		st.release()
		return nil, 0, cmp.Or(err, unread)
	}
	status, err := wire.StatusOf(answer[0])
	if err != nil {
		st.release()
		r.o.Judge.Report(to, FaultMalformed)
		return nil, 0, err
	}
	return st, status, nil
}

// rest reads the remainder of a request or an answer. Beyond most bytes it stops, so that decoding fails.
func (st *stream) rest(most int) ([]byte, error) {
	return io.ReadAll(io.LimitReader(st, int64(most)+1))
}
