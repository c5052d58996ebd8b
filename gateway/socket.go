package gateway

import (
	"net"
	"net/http"
)

// httpBufferSize is the size in bytes of net/http's write buffer.
const httpBufferSize = 4 << 10

// WrapListener returns a listener for [Server] on whose TCP connections a response's header leaves together with its
// body. That makes small files cheaper to serve. It does nothing for connections that use TLS.
func WrapListener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if tcp, ok := c.(*net.TCPConn); ok {
		return &socket{TCPConn: tcp}, err
	}
	return c, err
}

// A socket is a client's connection that can send a header and a body together. net/http fills its buffer with the
// header and the start of the body, and writes the rest separately. For a small file, the second system call and its
// packet are a tenth of the request's cost.
//
// Only the goroutine that serves an HTTP/1 connection writes to it, so the fields need no lock.
type socket struct {
	*net.TCPConn
	joining bool   // writeJoined is running
	held    []byte // a write that waits for the next one
}

// writeJoined writes p to w, which is a response on this socket, and sends it together with anything that w has
// buffered.
func (s *socket) writeJoined(w http.ResponseWriter, p []byte) (int, error) {
	s.joining = true
	n, err := w.Write(p)
	if flusher, ok := w.(http.Flusher); ok {
		flusher.Flush() // net/http keeps an error, and returns it from later writes
	}
	s.joining = false

	if len(s.held) > 0 && err == nil {
		_, err = s.Write(nil)
	}
	return n, err
}

func (s *socket) Write(p []byte) (int, error) {
	if len(s.held) > 0 {
		held := s.held
		s.held = s.held[:0]
		both := net.Buffers{held, p}
		n, err := both.WriteTo(s.TCPConn)
		return max(0, int(n)-len(held)), err
	}

	if s.joining && len(p) <= httpBufferSize {
		s.held = append(s.held, p...)
		return len(p), nil
	}
	return s.TCPConn.Write(p)
}
