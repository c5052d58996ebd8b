package connlimit_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connlimit"
)

const size = 16 // of the budgets; a listener's reserve is 1

// site is an HTTP server on pipes, so that time can be virtual.
type site struct {
	*testing.T
	queue      chan net.Conn // as the kernel's
	closed     chan struct{}
	open, peak atomic.Int64
}

func (s *site) Addr() net.Addr { return &net.UnixAddr{} }
func (s *site) Close() error   { close(s.closed); return nil }

func (s *site) Accept() (net.Conn, error) {
	select {
	case c := <-s.queue:
		s.peak.Store(max(s.peak.Load(), s.open.Add(1)))
		return counted{c, sync.OnceFunc(func() { s.open.Add(-1) })}, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

type counted struct {
	net.Conn
	release func()
}

func (c counted) Close() error { c.release(); return c.Conn.Close() }

func serve(t *testing.T, b *connlimit.Budget) *site {
	s := &site{T: t, queue: make(chan net.Conn, 1000), closed: make(chan struct{})}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if d, err := time.ParseDuration(r.URL.Query().Get("work")); err == nil {
			select {
			case <-time.After(d):
			case <-r.Context().Done():
			}
		}
		if r.URL.Path == "/film" {
			w.Write(make([]byte, 1<<20))
		}
	})}
	go server.Serve(b.Limit(server, s))
	t.Cleanup(func() { server.Close(); time.Sleep(time.Minute) }) // net/http lingers over unread requests
	return s
}

func (s *site) dial() net.Conn {
	client, server := net.Pipe()
	s.queue <- server
	s.Cleanup(func() { client.Close() })
	return client
}

func request(target string) string { return "GET " + target + " HTTP/1.1\r\nHost: a\r\n\r\n" }

// answer reads a whole response.
func answer(c net.Conn) (*http.Response, error) {
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err == nil {
		_, err = io.Copy(io.Discard, resp.Body)
	}
	return resp, err
}

func get(c net.Conn, target string) (*http.Response, error) {
	if _, err := io.WriteString(c, request(target)); err != nil {
		return nil, err
	}
	return answer(c)
}

// visit checks that a new client is served in time.
func (s *site) visit(limit time.Duration) {
	s.Helper()
	c := s.dial()
	defer c.Close()
	c.SetDeadline(time.Now().Add(limit))
	if _, err := get(c, "/"); err != nil {
		s.Errorf("a new client: %v", err)
	}
}

func trickle(c net.Conn, start string) {
	for _, err := io.WriteString(c, start); err == nil; _, err = io.WriteString(c, "x") {
		time.Sleep(10 * time.Millisecond)
	}
}

func TestIdleClientsGiveWay(t *testing.T) {
	for name, client := range map[string]func(net.Conn){
		"silent":       func(net.Conn) {},
		"served":       func(c net.Conn) { get(c, "/") },
		"slow header":  func(c net.Conn) { trickle(c, "GET / HTTP/1.1\r\nX: ") },
		"slow body":    func(c net.Conn) { trickle(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 99999\r\n\r\n") },
		"missing body": func(c net.Conn) { io.WriteString(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := serve(t, connlimit.New(size))
				working, paused := s.dial(), s.dial()
				io.WriteString(working, request("/?work=14s"))
				io.WriteString(paused, request("/film"))
				time.Sleep(11 * time.Second)

				for range 16 * size { // as 4,096 for a budget of 256
					go client(s.dial())
				}
				s.visit(2 * time.Second)

				if s.peak.Load() > size+1 {
					t.Errorf("%d connections were open", s.peak.Load())
				}
				for name, c := range map[string]net.Conn{"a long request": working, "a paused download": paused} {
					if _, err := answer(c); err != nil {
						t.Errorf("%s: %v", name, err)
					}
				}
			})
		})
	}
}

func TestStalledDownloadsGiveWayLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, connlimit.New(size))
		for range size {
			c := s.dial()
			io.WriteString(c, request("/film"))
			io.CopyN(io.Discard, c, 64<<10)
		}
		began := time.Now()
		if s.visit(11 * time.Second); time.Since(began) < 9*time.Second {
			t.Errorf("a download was ended after a pause of %v", time.Since(began))
		}
	})
}

func TestABurstIsServedWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, connlimit.New(size))
		var clients sync.WaitGroup
		for range 10 * size {
			c := s.dial()
			clients.Go(func() {
				if _, err := get(c, "/?work=1s"); err != nil {
					t.Error(err)
				}
			})
		}
		clients.Wait()
	})
}

func TestClientsThatAreNeverIdleTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, connlimit.New(size))
		for range size {
			c := s.dial()
			go func() {
				for {
					if resp, err := get(c, "/?work=20ms"); err != nil || resp.Close {
						return
					}
				}
			}()
		}
		s.visit(time.Second)
	})
}

func TestEveryListenerHasItsReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := connlimit.New(size)
		gateway, metrics, rpc := serve(t, budget), serve(t, budget), serve(t, budget)
		kept := rpc.dial()
		get(kept, "/")
		for range 2 * size {
			go get(gateway.dial(), "/?work=1h")
		}
		time.Sleep(time.Minute)

		metrics.visit(time.Millisecond)
		if _, err := get(kept, "/"); err != nil {
			t.Errorf("another listener's crowd has closed an idle client: %v", err)
		}
	})
}
