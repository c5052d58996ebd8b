package fabric

import (
	"bytes"
	"io"
	"os"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-yamux/v5"
)

const (
	// unsentMax is how many of a connection's bytes may wait for the line. Its streams share the limit, as they would
	// share a socket's buffer, so that a sender cannot evade it by opening a stream for each message.
	unsentMax = 256 << 10
	// frameSize is the maximum payload of a frame, in bytes, and strictFrameSize that of yamux.
	frameSize       = 16 << 10
	strictFrameSize = 64<<10 - 12
)

// stream is one end of a stream: two halves that end independently.
type stream struct {
	c       *conn
	id      uint64
	in      half
	out     half
	window  window // of in
	opening bool   // counts in conn.opening

	tap  Tap       // may be nil
	copy io.Writer // of NIC.TapInbound; may be nil
}

// half is one direction of a stream, as one end sees it.
type half struct {
	s *stream
	*signal
	ended error // io.EOF after a FIN

	data   [][]byte // in: arrived, not read
	unsent int      // out: bytes that wait for the line
	queued bool     // out: among the connection's writers
	room   int      // out: bytes that the other end will still take
}

// signal wakes the goroutines that wait on a half. It is an object of its own, so that the event of a distant deadline
// does not keep a closed stream and its connection in memory.
type signal struct {
	changed  sync.Cond
	deadline time.Time
	alarm    time.Time // the last deadline for which an event was scheduled
}

func (c *conn) newStream(id uint64) *stream {
	s := &stream{c: c, id: id}
	for _, h := range []*half{&s.in, &s.out} {
		h.s, h.signal = s, &signal{changed: sync.Cond{L: &c.nic.f.mu}}
	}
	s.openWindow()
	if tap := c.nic.f.o.Tap; tap != nil {
		s.tap = tap(StreamEnd{Local: c.nic.addr, Remote: c.remote.nic.addr, Conn: c.number, Stream: id})
	}
	c.streams[id] = s
	return s
}

// arrived buffers received data for Read.
func (h *half) arrived(p []byte) {
	if h.s.tap != nil {
		h.s.tap.Arrived(len(p))
	}
	if h.ended != nil {
		h.s.discarded(len(p))
		return
	}
	h.data = append(h.data, p)
	h.changed.Broadcast()
}

// finish handles a FIN: Read returns io.EOF after the buffered data.
func (h *half) finish() {
	if h.ended == nil {
		h.ended = io.EOF
		h.changed.Broadcast()
		h.s.forget()
	}
}

// stop ends a half at once. In yamux an orderly end is final, so data that has arrived with its end stays readable.
func (h *half) stop(cause error) {
	if h.ended == io.EOF && h.s.c.strict() {
		return
	}
	if h.ended == nil || h.ended == io.EOF {
		h.ended = cause
	}
	h.data = nil
	h.changed.Broadcast()
	h.s.forget()
}

// sent notes that bytes have left for the line.
func (h *half) sent(n int) {
	if h == nil {
		return
	}
	h.unsent -= n
	h.s.c.sent(n)
	h.wakeWriter()
}

// wakeWriter wakes the writer, unless it would only go on waiting for its turn in the connection's queue.
func (h *half) wakeWriter() {
	if !h.queued || !h.full() {
		h.changed.Broadcast()
	}
}

// full reports whether h must wait for room in the connection's queue. Each stream may always queue one frame, so that
// a large transfer cannot starve the others.
func (h *half) full() bool { return h.unsent > 0 && h.s.c.unsent >= unsentMax }

// sent releases n bytes of the queue and wakes the next waiting writer. If the queue is empty it wakes all of them,
// because no later call would.
func (c *conn) sent(n int) {
	c.unsent -= n
	for len(c.writers) > 0 && c.unsent < unsentMax {
		h := c.writers[0]
		c.writers[0] = nil
		c.writers = c.writers[1:]
		h.queued = false
		h.changed.Broadcast()
		if c.unsent > 0 {
			return
		}
	}
}

// settle notes that the stream no longer waits to be accepted.
func (s *stream) settle() {
	if s.opening {
		s.opening = false
		s.c.opening--
		s.c.vacancy.Broadcast()
	}
}

// over reports whether nothing can happen to the stream any more. Unless it is strict, it can still lose unread data.
func (s *stream) over() bool {
	if s.in.ended == nil || s.out.ended == nil {
		return false
	}
	return s.c.strict() || len(s.in.data) == 0
}

// forget frees a stream that is over.
func (s *stream) forget() {
	if !s.over() {
		return
	}
	delete(s.c.streams, s.id)
	s.settle()
	if s.tap != nil {
		s.tap.Ended(s.in.ended, s.out.ended)
		s.tap = nil
	}
}

// drop ends both halves.
func (s *stream) drop(cause error) {
	s.in.stop(cause)
	s.out.stop(cause)
}

// abort ends the stream on both sides.
func (s *stream) abort(code network.StreamErrorCode) {
	if s.over() {
		return
	}
	s.c.push(frame{kind: frameReset, stream: s.id, code: uint32(code)})
	s.drop(&network.StreamError{ErrorCode: code})
}

// late returns an error if the deadline has passed.
func (h *half) late() error {
	switch {
	case h.deadline.IsZero() || time.Now().Before(h.deadline):
		return nil
	case h.s.c.strict():
		return yamux.ErrTimeout // a net.Error, but not os.ErrDeadlineExceeded
	default:
		return os.ErrDeadlineExceeded
	}
}

// wait waits for a change, or the deadline.
func (h *half) wait() error {
	if err := h.late(); err != nil {
		return err
	}
	if !h.deadline.IsZero() {
		h.setAlarm(h.s.c.nic.f)
	}
	h.changed.Wait()
	return nil
}

// setAlarm schedules the deadline's event, once. Most deadlines need none, because no call waits under them.
func (s *signal) setAlarm(f *Fabric) {
	if s.alarm.Equal(s.deadline) {
		return
	}
	s.alarm = s.deadline
	f.at(s.alarm, func(now time.Time) {
		if !s.deadline.IsZero() && !now.Before(s.deadline) {
			s.changed.Broadcast()
		}
	})
}

func (s *stream) Read(p []byte) (int, error) {
	defer s.c.lock().Unlock()
	h := &s.in
	for len(h.data) == 0 {
		if h.ended != nil {
			return 0, h.ended
		}
		if err := h.wait(); err != nil {
			return 0, err
		}
	}
	n := 0
	for n < len(p) && len(h.data) > 0 {
		m := copy(p[n:], h.data[0])
		n += m
		h.data[0] = h.data[0][m:]
		if len(h.data[0]) == 0 {
			h.data[0] = nil
			h.data = h.data[1:]
		}
		if s.c.strict() {
			break // yamux returns no more than one frame
		}
	}
	s.consumed(n)
	s.forget()
	return n, nil
}

func (s *stream) Write(p []byte) (int, error) {
	defer s.c.lock().Unlock()
	h := &s.out
	written := 0
	for written < len(p) {
		if h.ended != nil {
			if h.ended == io.EOF {
				return written, io.ErrClosedPipe
			}
			return written, h.ended
		}

		// Two limits block a writer: the connection's send queue, and the stream's receive window. Only the queue has a
		// waiting list; a credit wakes its stream directly.
		if full := h.full(); full || h.room <= 0 {
			if full && !h.queued {
				h.queued = true
				s.c.writers = append(s.c.writers, h)
			}
			if err := h.wait(); err != nil {
				return written, err
			}
			continue
		}

		n := min(len(p)-written, frameSize)
		if s.c.strict() {
			if err := h.late(); err != nil {
				return written, err
			}
			n = min(len(p)-written, strictFrameSize, h.room)
		}
		s.send(p[written : written+n])
		written += n
	}
	return written, nil
}

// send queues a copy of p as one frame.
func (s *stream) send(p []byte) {
	s.out.unsent += len(p)
	s.out.room -= len(p)
	s.c.unsent += len(p)
	s.c.push(frame{kind: frameData, stream: s.id, data: bytes.Clone(p), from: &s.out})

	if s.tap != nil {
		s.tap.Sent(p)
	}
	if s.copy != nil {
		s.copy.Write(p) // its failure must not affect the stream
	}
}

func (s *stream) Close() error {
	err := s.CloseWrite()
	s.CloseRead()
	return err
}

func (s *stream) CloseWrite() error {
	defer s.c.lock().Unlock()
	if s.out.ended == nil {
		s.c.push(frame{kind: frameFin, stream: s.id})
		s.out.ended = io.EOF
		s.out.changed.Broadcast()
		s.forget()
	}
	if s.out.ended != io.EOF && s.c.strict() {
		return s.out.ended
	}
	return nil
}

func (s *stream) CloseRead() error {
	defer s.c.lock().Unlock()
	h := &s.in
	if h.ended == nil && !s.c.strict() { // yamux does not tell the writer
		s.c.push(frame{kind: frameStop, stream: s.id})
	}
	h.stop(network.ErrReset)
	return nil
}

func (s *stream) Reset() error { return s.ResetWithError(network.StreamNoError) }

func (s *stream) ResetWithError(code network.StreamErrorCode) error {
	defer s.c.lock().Unlock()
	s.abort(code)
	return nil
}

func (s *stream) SetDeadline(t time.Time) error {
	defer s.c.lock().Unlock()
	s.in.setDeadline(t)
	s.out.setDeadline(t)
	return nil
}

func (s *stream) SetReadDeadline(t time.Time) error {
	defer s.c.lock().Unlock()
	s.in.setDeadline(t)
	return nil
}

func (s *stream) SetWriteDeadline(t time.Time) error {
	defer s.c.lock().Unlock()
	s.out.setDeadline(t)
	return nil
}

func (h *half) setDeadline(t time.Time) {
	h.deadline = t
	h.changed.Broadcast()
}
