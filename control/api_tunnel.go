package control

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"

	"github.com/p2pnode/p2pnode/internal/adapter"
)

// POST /api/v1/links/tunnel makes a link for uploads at a host. The answer has the link in a header, and the daemon then
// only copies bytes between the connection and the host. The client writes the files, so the daemon gets no path.
const (
	routeTunnel = "links/tunnel"
	linkHeader  = "P2pnode-Link"
)

// UploadTunnel makes a link for uploads at the host with the multiaddr via. The link lasts until the caller closes the
// connection, on which the host sends HTTP requests over yamux. key is a random secret; the same key gives the same link.
func (c *Client) UploadTunnel(ctx context.Context, key, via string) (_ net.Conn, link string, _ error) {
	conn, err := c.dial(ctx)
	if err != nil {
		return nil, "", unreachable(ctx, routeTunnel, err)
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	rest := bufio.NewReader(conn)
	header, err := c.switchProtocols(ctx, conn, rest, routeTunnel, url.Values{"key": {key}, "via": {via}})
	if err != nil {
		conn.Close()
		return nil, "", err
	}
	return bufferedConn{conn, rest}, header.Get(linkHeader), nil
}

type bufferedConn struct {
	net.Conn
	buffer *bufio.Reader
}

func (c bufferedConn) Read(p []byte) (int, error) { return c.buffer.Read(p) }

func (s *server) tunnel(w http.ResponseWriter, req *http.Request) {
	r := newRequest(w, req)
	if r.text("key") == "" {
		r.refuse("key", errors.New("use a random secret"))
		r.out.end(nil, r.err)
		return
	}

	// The host is reached before Hijack, while an error can still be sent as an event.
	host, link, err := adapter.Of(s.node).OpenTunnel(req.Context(), r.text("key"), r.text("via"))
	if err != nil {
		r.out.end(nil, err)
		return
	}
	defer host.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		r.out.end(nil, err)
		return
	}

	// Any failure from here on ends both directions, and the client opens a new tunnel.
	_, _ = fmt.Fprintf(client, "HTTP/1.1 101 Switching Protocols\r\n%s: %s\r\n\r\n", linkHeader, link)
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	var answers sync.WaitGroup
	answers.Go(func() { pass(host, client) })
	pass(client, host)
	answers.Wait()
}
