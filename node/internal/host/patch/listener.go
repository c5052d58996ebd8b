package patch

import (
	"sync"

	"github.com/libp2p/go-libp2p/core/transport"
)

// AcceptAlso returns a listener that also yields connections which this host has dialled. libp2p dials no peer that is
// connected, so a listener is the only way for a further connection to enter a host.
func AcceptAlso(l transport.Listener, dialled <-chan transport.CapableConn) transport.Listener {
	return &listener{Listener: l, dialled: dialled, accepted: make(chan transport.CapableConn)}
}

type listener struct {
	transport.Listener
	dialled  <-chan transport.CapableConn
	accepted chan transport.CapableConn // closed after err is set
	err      error
	start    sync.Once
}

// Accept must be called until it fails, as a host does.
func (l *listener) Accept() (transport.CapableConn, error) {
	l.start.Do(func() { go l.acceptAll() })
	select {
	case c := <-l.dialled:
		return c, nil
	case c, ok := <-l.accepted:
		if !ok {
			return nil, l.err
		}
		return c, nil
	}
}

func (l *listener) acceptAll() {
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
