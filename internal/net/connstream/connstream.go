// Package connstream opens a stream on a chosen connection. A libp2p host always chooses the connection itself.
package connstream

import (
	"context"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"
)

// Open opens a stream for a protocol that the peer is known to speak. The first write names the protocol, and does not
// wait for the peer's answer.
func Open(ctx context.Context, c network.Conn, id protocol.ID) (network.Stream, error) {
	s, err := c.NewStream(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.SetProtocol(id); err != nil {
		_ = s.Reset() // nothing was sent
		return nil, err
	}
	return &stream{s, multistream.NewMSSelect(s, id)}, nil
}

type stream struct {
	network.Stream
	lazy multistream.LazyConn
}

func (s *stream) Read(p []byte) (int, error)  { return s.lazy.Read(p) }
func (s *stream) Write(p []byte) (int, error) { return s.lazy.Write(p) }
func (s *stream) Close() error                { return s.lazy.Close() }
