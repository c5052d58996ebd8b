package fabric

import "time"

// A stream's window is how many bytes may be written and not yet read.
const (
	// lenientWindow is the fixed window without Options.Strict. A read makes room in it at once.
	lenientWindow = 4 << 20

	// yamux's window doubles whenever half of it is read within growthTrips round trips.
	streamWindowStart = 256 << 10
	streamWindowMax   = 16 << 20
	growthTrips       = 4
)

// window is the reader's side of yamux's flow control.
type window struct {
	size  int
	read  int       // bytes since the last credit
	since time.Time // the last credit
}

func (s *stream) openWindow() {
	if !s.c.strict() {
		s.out.room = lenientWindow
		return
	}
	s.out.room = streamWindowStart
	s.window = window{size: streamWindowStart, since: time.Now()}
}

// consumed notes n bytes that have been read. yamux credits them once they are half of the window, in a frame that
// queues and travels like any other.
func (s *stream) consumed(n int) {
	if !s.c.strict() {
		s.creditAtOnce(n)
		return
	}
	w := &s.window
	w.read += n
	if w.read < w.size/2 || s.in.ended != nil {
		return
	}

	credit := w.read
	if w.size < streamWindowMax && time.Since(w.since) < growthTrips*s.c.roundTrip() {
		credit += w.size
		w.size *= 2
	}
	w.read, w.since = 0, time.Now()
	s.c.push(frame{kind: frameCredit, stream: s.id, code: uint32(credit)})
}

// discarded notes n bytes that have arrived after CloseRead. yamux never credits them, so their writer blocks in the end.
func (s *stream) discarded(n int) {
	if !s.c.strict() {
		s.creditAtOnce(n)
	}
}

func (s *stream) creditAtOnce(n int) {
	if far := s.c.remote.streams[s.id]; far != nil {
		far.out.grant(n)
	}
}

// grant gives a writer room for n more bytes.
func (h *half) grant(n int) {
	h.room += n
	h.wakeWriter()
}

// roundTrip returns the mean round trip of the connection without queues.
func (c *conn) roundTrip() time.Duration {
	a, b := c.nic, c.remote.nic
	return a.f.o.Latency(a.addr, b.addr) + a.f.o.Latency(b.addr, a.addr) + a.line.Jitter + b.line.Jitter
}
