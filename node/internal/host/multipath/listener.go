package multipath

import (
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/transport"
)

// laneListener also yields the lanes that this host has dialled. libp2p dials no peer that is connected, so a listener
// is the only way for a further connection to enter a host.
type laneListener struct {
	transport.Listener
	lanes    <-chan transport.CapableConn
	accepted chan transport.CapableConn // closed after err is set
	err      error
	start    sync.Once
}

func (s *Service) withLanes(l transport.Listener) transport.Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listening = true
	return &laneListener{Listener: l, lanes: s.dialled, accepted: make(chan transport.CapableConn)}
}

// Accept must be called until it fails, as a host does.
func (l *laneListener) Accept() (transport.CapableConn, error) {
	l.start.Do(func() { go l.acceptAll() })
	select {
	case c := <-l.lanes:
		return c, nil
	case c, ok := <-l.accepted:
		if !ok {
			return nil, l.err
		}
		return c, nil
	}
}

func (l *laneListener) acceptAll() {
	defer close(l.accepted)
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			l.err = err
			return
		}
		l.accepted <- c
	}
}

// dialledLane is a lane that this host has dialled.
type dialledLane struct{ transport.CapableConn }

func (c *dialledLane) As(target any) bool {
	if lane, ok := target.(**dialledLane); ok {
		*lane = c
		return true
	}
	return c.CapableConn.As(target)
}

func dialledLaneOf(c network.Conn) (lane *dialledLane) {
	c.As(&lane)
	return lane
}

// Inbound reports whether the peer has dialled a connection. libp2p counts this host's own lanes as inbound too.
func Inbound(c network.Conn) bool {
	return c.Stat().Direction == network.DirInbound && dialledLaneOf(c) == nil
}
