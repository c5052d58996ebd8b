package service

import (
	"errors"
	"os"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-yamux/v5"
)

// withYamuxFixes returns a stream whose deadlines and Close work as those of QUIC do.
func withYamuxFixes(s network.Stream) network.Stream {
	if s.Conn().As(new(*yamux.Session)) {
		return &yamuxStream{Stream: s}
	}
	return s
}

// yamuxStream makes up for what a program does not expect of a stream over TCP or a relay. It takes one Read at a time.
type yamuxStream struct {
	network.Stream

	mu       sync.Mutex // guards the following
	deadline time.Time  // of reads
	copying  bool       // the stream has no read deadline meanwhile
}

// Read fails after its deadline even if data waits, and lets the deadline bound only the wait. If it passed while yamux
// copies, yamux would drop the window update for those bytes, and the writer would stall for ever.
func (s *yamuxStream) Read(p []byte) (int, error) {
	if _, err := s.Stream.Read(nil); err != nil {
		return 0, asDeadline(err)
	}
	if err := s.beginCopy(); err != nil {
		return 0, err
	}
	defer s.endCopy()

	n, err := s.Stream.Read(p)
	if n > 0 { // only the window update has failed; if that matters, the next call fails too
		return n, nil
	}
	return 0, asDeadline(err)
}

func (s *yamuxStream) beginCopy() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.deadline.IsZero() {
		s.copying = true
		return nil
	}
	if !time.Now().Before(s.deadline) {
		return os.ErrDeadlineExceeded
	}
	s.copying = true
	return s.Stream.SetReadDeadline(time.Time{})
}

func (s *yamuxStream) endCopy() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copying = false
	if !s.deadline.IsZero() {
		_ = s.Stream.SetReadDeadline(s.deadline) // yamux never refuses one
	}
}

func (s *yamuxStream) SetReadDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deadline = t
	if s.copying {
		return nil
	}
	return s.Stream.SetReadDeadline(t)
}

func (s *yamuxStream) SetDeadline(t time.Time) error {
	return errors.Join(s.SetReadDeadline(t), s.SetWriteDeadline(t))
}

func (s *yamuxStream) Write(p []byte) (int, error) {
	n, err := s.Stream.Write(p)
	return n, asDeadline(err)
}

// Close also tells the peer to stop writing, which would otherwise wait for ever once its window is used up. The reset
// follows the end of the data, so the peer can still read all of that.
func (s *yamuxStream) Close() error {
	return errors.Join(s.CloseWrite(), s.Reset())
}

func asDeadline(err error) error {
	if errors.Is(err, yamux.ErrTimeout) {
		return os.ErrDeadlineExceeded
	}
	return err
}
