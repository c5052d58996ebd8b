package weblink

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/transfer/webupload"
)

const (
	// tunnelProtocol carries a link for uploads: the receiver sends its secret (16), and the stream is then a tunnel of
	// package webupload.
	tunnelProtocol = "/p2pnode/web-upload/1"
	// tunnelsMax is how many such links a host serves for one peer.
	tunnelsMax = 16
)

// OpenTunnel makes a link for uploads at a host, and returns its tunnel and its URL. The same key gives the same URL.
func (s *Sender) OpenTunnel(ctx context.Context, key string, host peer.ID, addr string) (net.Conn, string, error) {
	origin, err := s.Renew(ctx, host, addr)
	if err != nil {
		liveness.Check(ctx, s.o.Host, host) // the next attempt must not use a dead connection
		return nil, "", err
	}
	stream, err := s.o.Host.NewStream(ctx, host, tunnelProtocol)
	if redial.Unsupported(err) {
		return nil, "", fmt.Errorf("%w: it takes no uploads until its operator upgrades p2pnode", ErrRefused)
	} else if err != nil {
		return nil, "", err
	}
	sum := sha256.Sum256([]byte(key))
	secret := ticket.Secret(sum[:])
	conn := s.o.tunnelOn(stream)
	if _, err := conn.Write(secret[:]); err != nil {
		return nil, "", errors.Join(err, conn.Close())
	}
	return conn, origin + webupload.Path(KeyOf(secret, s.o.ID)), nil
}

// carry serves a tunnel of a listed peer.
func (s *server) carry(stream network.Stream) {
	from := stream.Conn().RemotePeer()
	g := s.guests[from]
	if g == nil || !g.tunnels.TryAcquire(1) {
		_ = stream.Reset()
		return
	}
	defer g.tunnels.Release(1)
	conn := s.o.tunnelOn(stream)
	defer conn.Close()
	var secret ticket.Secret
	_ = conn.SetReadDeadline(time.Now().Add(streamTime)) // a read reports a lost stream
	if _, err := io.ReadFull(conn, secret[:]); err != nil {
		return
	}
	_ = conn.SetReadDeadline(time.Time{})
	ctx, cancel := s.o.Life.Bind(context.Background())
	defer cancel()
	permit := func(size int) error { return s.bandwidth.WaitN(ctx, size) } // a frame of yamux is smaller than the burst
	s.uploads.Carry(KeyOf(secret, from), pacedConn{conn, permit})
}

// pacedConn asks for permission before each write.
type pacedConn struct {
	net.Conn
	permit func(size int) error
}

func (c pacedConn) Write(p []byte) (int, error) {
	if err := c.permit(len(p)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// A tunnelConn is a stream as a net.Conn. Its connection is not trimmed until Close.
type tunnelConn struct {
	network.Stream
	unprotect func()
}

func (o Options) tunnelOn(stream network.Stream) tunnelConn {
	other := stream.Conn().RemotePeer()
	tag := "web upload " + stream.ID()
	o.Host.ConnManager().Protect(other, tag)
	return tunnelConn{stream, func() { o.Host.ConnManager().Unprotect(other, tag) }}
}

func (c tunnelConn) Close() error {
	c.unprotect()
	return c.Reset()
}

func (tunnelConn) LocalAddr() net.Addr  { return new(net.UnixAddr) }
func (tunnelConn) RemoteAddr() net.Addr { return new(net.UnixAddr) }
