package connstats

import (
	"net"
	"syscall"
)

// Socket is the kernel's side of a TCP connection. Its methods are safe for concurrent use, and fail once the
// connection is closed.
type Socket struct {
	raw   syscall.RawConn
	usual string // the congestion control that the system chose
}

// NewSocket returns the socket of c, or nil if it has none.
func NewSocket(c net.Conn) *Socket {
	withSocket, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := withSocket.SyscallConn()
	if err != nil {
		return nil
	}
	s := &Socket{raw: raw}
	s.control(func(fd uintptr) (err error) {
		s.usual, err = congestionControl(fd)
		return err
	})
	return s
}

// Stats returns the socket's counters.
func (s *Socket) Stats() (stats Stats, ok bool) {
	ok = s.control(func(fd uintptr) (err error) {
		stats, err = tcpStats(fd)
		return err
	})
	return stats, ok
}

// UseBBR asks for BBR, and reports whether the system allows it.
func (s *Socket) UseBBR() bool { return s.use("bbr") }

// DefaultsToBBR reports whether the system itself chose BBR for the socket.
func (s *Socket) DefaultsToBBR() bool { return s.usual == "bbr" }

// UseDefault returns to the congestion control that the system chose. The congestion window stays.
func (s *Socket) UseDefault() { s.use(s.usual) }

func (s *Socket) use(name string) bool {
	return s.control(func(fd uintptr) error { return setCongestionControl(fd, name) })
}

// control reports whether f has run without an error.
func (s *Socket) control(f func(fd uintptr) error) (ok bool) {
	err := s.raw.Control(func(fd uintptr) { ok = f(fd) == nil })
	return ok && err == nil
}

// Sent returns Stats.Sent of a TCP connection, and 0 for any other. It grows while a slow peer reads, whereas a write
// stays blocked until much of the kernel's buffer, which may hold megabytes, is free.
func Sent(c net.Conn) int64 {
	s := NewSocket(c)
	if s == nil {
		return 0
	}
	stats, _ := s.Stats() // zero if there are none
	return stats.Sent
}
