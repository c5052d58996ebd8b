//go:build campaign

package model

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

// tap records what a host reads from its streams. It sits below libp2p, so it misses no protocol.
type tap struct {
	mu      sync.Mutex
	changed map[*tappedStream]bool // since the last drain
}

// recording is all that one stream has delivered. The bytes from fresh on are new.
type recording struct {
	from  peer.ID
	data  []byte
	fresh int
}

// messages splits a stream of length-prefixed messages, and calls f with each that ends in fresh bytes.
// The first two are those of multistream-select.
func (r recording) messages(f func(i int, message []byte)) {
	for i, at := 0, 0; ; i++ {
		size, n := binary.Uvarint(r.data[at:])
		if n <= 0 || size > uint64(len(r.data)-at-n) {
			return
		}
		if at += n + int(size); at > r.fresh {
			f(i, r.data[at-int(size):at])
		}
	}
}

func (r recording) protocol() string {
	if lines := bytes.SplitN(r.data, []byte("\n"), 3); len(lines) == 3 && len(lines[1]) > 0 {
		return string(lines[1][1:])
	}
	return "an unknown protocol"
}

// contains reports whether an occurrence of needle ends in the fresh bytes.
func (r recording) contains(needle []byte) bool {
	return bytes.Contains(r.data[max(r.fresh-len(needle)+1, 0):], needle)
}

// drain returns the streams that have delivered bytes since the last call.
func (t *tap) drain() (list []recording) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s := range t.changed {
		list = append(list, s.recording)
		s.fresh = len(s.data)
	}
	clear(t.changed)
	return list
}

// transport connects a host to the fabric through the tap.
func (t *tap) transport(nic *fabric.NIC) libp2p.Option {
	t.changed = make(map[*tappedStream]bool)
	return libp2p.Transport(func(id peer.ID, key crypto.PrivKey, r network.ResourceManager) transport.Transport {
		return tappedTransport{nic.NewTransport(id, key, r), t}
	})
}

type tappedTransport struct {
	transport.Transport
	tap *tap
}

func (t tappedTransport) Dial(ctx context.Context, addr ma.Multiaddr, p peer.ID) (transport.CapableConn, error) {
	c, err := t.Transport.Dial(ctx, addr, p)
	if err != nil {
		return nil, err
	}
	return tappedConn{c, t.tap}, nil
}

func (t tappedTransport) Listen(addr ma.Multiaddr) (transport.Listener, error) {
	l, err := t.Transport.Listen(addr)
	if err != nil {
		return nil, err
	}
	return tappedListener{l, t.tap}, nil
}

type tappedListener struct {
	transport.Listener
	tap *tap
}

func (l tappedListener) Accept() (transport.CapableConn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tappedConn{c, l.tap}, nil
}

type tappedConn struct {
	transport.CapableConn
	tap *tap
}

func (c tappedConn) OpenStream(ctx context.Context) (network.MuxedStream, error) {
	return c.wrap(c.CapableConn.OpenStream(ctx))
}

func (c tappedConn) AcceptStream() (network.MuxedStream, error) {
	return c.wrap(c.CapableConn.AcceptStream())
}

func (c tappedConn) wrap(s network.MuxedStream, err error) (network.MuxedStream, error) {
	if err != nil {
		return nil, err
	}
	return &tappedStream{s, c.tap, recording{from: c.RemotePeer()}}, nil
}

type tappedStream struct {
	network.MuxedStream
	tap       *tap
	recording // guarded by tap.mu
}

func (s *tappedStream) Read(p []byte) (int, error) {
	n, err := s.MuxedStream.Read(p)
	s.tap.mu.Lock()
	defer s.tap.mu.Unlock()
	s.data = append(s.data, p[:n]...)
	s.tap.changed[s] = true
	return n, err
}
