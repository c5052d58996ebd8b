package webupload

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-yamux/v5"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/internal/content/webpage"
)

// A tunnel is a connection that a receiver opens to its host, so it passes any NAT. It carries yamux, with one HTTP
// request of the host on each stream. The link lasts as long as the tunnel.
const (
	// requestsMax is how many requests a tunnel carries at a time. Others wait.
	requestsMax = 64
	// windowMax is how many bytes of one request may be on their way, and so wait in the receiver's memory.
	windowMax = 2 << 20
	// keepAliveInterval keeps a NAT's mapping, and finds a dead peer.
	keepAliveInterval = 15 * time.Second
	// answerSizeMax bounds a receiver's answer with its headers, in bytes.
	answerSizeMax = 4 << 10
)

func tunnelConfig(incoming uint32) *yamux.Config {
	c := yamux.DefaultConfig()
	c.MaxIncomingStreams = incoming
	c.MaxStreamWindowSize = windowMax
	c.KeepAliveInterval = keepAliveInterval
	c.ConnectionWriteTimeout = stallMax
	c.LogOutput = io.Discard
	return c
}

// ServeTunnel answers a host's requests until the tunnel fails or ctx ends, and closes it. It calls ready once the host
// serves the link.
func (rc *Receiver) ServeTunnel(ctx context.Context, conn net.Conn, ready func()) error {
	defer conn.Close()
	session, err := yamux.Server(conn, tunnelConfig(2*requestsMax), nil) // a stream still counts for a moment after its answer
	if err != nil {
		return err
	}
	defer session.Close()
	defer context.AfterFunc(ctx, func() { _ = session.Close() })()

	if _, err := session.Ping(); err != nil {
		return err
	}
	ready()

	withKey := func(w http.ResponseWriter, r *http.Request) { // the host has checked its own key
		r.URL.Path = Prefix + rc.o.Key + r.URL.Path
		rc.ServeHTTP(w, r)
	}
	server := &http.Server{Handler: http.HandlerFunc(withKey), ReadTimeout: stallMax}
	return server.Serve(tunnelListener{session})
}

// tunnelListener makes every error final. net/http would retry for ever after yamux's timeouts, which call themselves temporary.
type tunnelListener struct{ net.Listener }

func (l tunnelListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, fmt.Errorf("wait for the host: %w", err)
	}
	return conn, nil
}

// A Host passes the requests of links on to their receivers.
type Host struct {
	http.Handler

	mu      sync.Mutex         // guards tunnels
	tunnels map[string]*tunnel // by key
}

type tunnel struct {
	session *yamux.Session
	turns   *semaphore.Weighted
}

// NewHost returns a host without links.
func NewHost() *Host {
	h := &Host{tunnels: make(map[string]*tunnel)}
	h.Handler = newHandler(h.respond)
	return h
}

// Carry serves a key until its tunnel fails, or a newer one replaces it. The caller limits the tunnels.
func (h *Host) Carry(key string, conn net.Conn) {
	// Lock before the session starts, since the receiver announces its link as soon as the session answers.
	h.mu.Lock()
	session, _ := yamux.Client(conn, tunnelConfig(0), nil) // only an invalid configuration fails
	old := h.tunnels[key]
	t := &tunnel{session, semaphore.NewWeighted(requestsMax)}
	h.tunnels[key] = t
	h.mu.Unlock()
	if old != nil {
		_ = old.session.Close() // its uploads resume
	}

	<-session.CloseChan()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.tunnels[key] == t {
		delete(h.tunnels, key)
	}
}

func (h *Host) respond(r request) answer {
	h.mu.Lock()
	t := h.tunnels[r.key]
	h.mu.Unlock()
	if t == nil || t.turns.Acquire(r.Context(), 1) != nil {
		return errAway
	}
	defer t.turns.Release(1)
	stream, err := t.session.OpenStream(r.Context())
	if err != nil {
		return errAway
	}

	// Send and read at the same time, since a refusal may come before the body has ended.
	var sending sync.WaitGroup
	sending.Go(func() {
		if forwarded(r).Write(stream) != nil {
			_ = stream.CloseWrite() // the receiver keeps the bytes that it has, and answers
		}
		_ = stream.SetReadDeadline(time.Now().Add(idleMax))
	})

	// Once the answer is here, stop the sending, whether it waits for the tunnel or for the visitor.
	a := readAnswer(stream)
	_ = stream.Reset()
	r.body.interrupt()
	sending.Wait()
	return a
}

// forwarded returns a visitor's request as it goes through a tunnel: without the key, and asking for a text.
func forwarded(r request) *http.Request {
	out := &http.Request{
		Method: r.Method,
		Host:   "receiver",
		URL:    &url.URL{Path: "/" + r.path, RawQuery: r.URL.RawQuery},
		Header: http.Header{"Accept": {"text/plain"}, "X-Forwarded-For": {webpage.ClientIP(r.Request).String()}},
	}
	for _, name := range []string{"Content-Type", "Content-Range", "User-Agent"} {
		out.Header[name] = r.Header[name]
	}
	if r.Method == http.MethodHead {
		out.Method = http.MethodGet
	}
	if r.ContentLength != 0 {
		out.Body = io.NopCloser(r.body)
		out.ContentLength = r.ContentLength
	}
	return out
}

func readAnswer(stream io.Reader) answer {
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(stream, answerSizeMax)), nil)
	if err != nil {
		return errAway
	}
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode < http.StatusOK {
		return errAway
	}
	offset, _ := strconv.ParseInt(response.Header.Get(offsetHeader), 10, 64)
	return answer{response.StatusCode, strings.TrimSpace(string(text)), offset}
}
