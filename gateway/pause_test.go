package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// pipeSite is a gateway on pipes, which buffer nothing and let time be virtual. It counts the holds of its blocks.
type pipeSite struct {
	block.Getter
	t      *testing.T
	server *http.Server
	queue  chan net.Conn
	holds  atomic.Int64
}

func newPipeSite(t *testing.T, blocks block.Getter, o gateway.Options) *pipeSite {
	s := &pipeSite{Getter: blocks, t: t, queue: make(chan net.Conn)}
	s.server = gateway.Server(must.Get(gateway.New(nil, s, o)))
	go s.server.Serve(s)
	t.Cleanup(func() { s.server.Close() })
	return s
}

func (s *pipeSite) Addr() net.Addr { return &net.UnixAddr{} }
func (s *pipeSite) Close() error   { close(s.queue); return nil }

func (s *pipeSite) Accept() (net.Conn, error) {
	if c, ok := <-s.queue; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (s *pipeSite) Hold(cid.Cid) func() {
	s.holds.Add(1)
	return func() { s.holds.Add(-1) }
}

// begin sends a GET, and reads only the header of the answer, which must be a success.
func (s *pipeSite) begin(target string) io.Reader {
	s.t.Helper()
	client, server := net.Pipe()
	s.queue <- server
	s.t.Cleanup(func() { client.Close() })
	fmt.Fprintf(client, "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", target)
	res := must.Get(http.ReadResponse(bufio.NewReaderSize(client, 16), nil))
	if res.StatusCode != http.StatusOK {
		s.t.Fatalf("%s: %s", target, res.Status)
	}
	return res.Body
}

// inEveryFormat runs a test with a gateway of one slot, for answers of at least 200 kB.
func inEveryFormat(t *testing.T, test func(t *testing.T, s *pipeSite, target string)) {
	d := newDAG(t)
	film, leaf := d.file(noise(300_000), 10_000, true), d.file(noise(200_000), 200_000, true)
	dir := d.directory(map[string]ipld.Node{strings.Repeat("n", 100_000): film})
	for name, target := range map[string]string{
		"file":    film.Cid().String(),
		"small":   leaf.Cid().String(),
		"raw":     leaf.Cid().String() + "?format=raw",
		"tar":     film.Cid().String() + "?format=tar",
		"car":     film.Cid().String() + "?format=car",
		"entity":  film.Cid().String() + "?format=car&dag-scope=entity",
		"listing": dir.Cid().String() + "/",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, newPipeSite(t, d.memory(), gateway.Options{ConcurrencyMax: 1}), "/ipfs/"+target)
			})
		})
	}
}

func TestPausedVisitorHoldsNothing(t *testing.T) {
	inEveryFormat(t, func(t *testing.T, s *pipeSite, target string) {
		paused := s.begin(target)
		time.Sleep(time.Hour)
		if s.holds.Load() != 0 {
			t.Error("the DAG is held")
		}

		want := must.Get(io.Copy(io.Discard, s.begin(target)))
		if got, err := io.Copy(io.Discard, paused); got != want || err != nil {
			t.Errorf("after the pause: %d of %d bytes, %v", got, want, err)
		}
	})
}

func TestSteadyVisitorHoldsNoDAG(t *testing.T) {
	inEveryFormat(t, func(t *testing.T, s *pipeSite, target string) {
		body := s.begin(target)
		for range 5 {
			time.Sleep(time.Second)
			must.Get(io.CopyN(io.Discard, body, 33_000))
		}
		if s.holds.Load() != 0 {
			t.Error("the DAG is held")
		}
	})
}

func TestPausedVisitorDelaysNoStop(t *testing.T) {
	inEveryFormat(t, func(t *testing.T, s *pipeSite, target string) {
		paused := s.begin(target)
		time.Sleep(time.Minute)

		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		must.Succeed(t, s.server.Shutdown(ctx))
		if _, err := io.Copy(io.Discard, paused); err == nil {
			t.Error("the answer looks complete")
		}
	})
}

func TestNoNumberOfPausedVisitorsShutsTheGateway(t *testing.T) {
	d := newDAG(t)
	target := "/ipfs/" + d.block(noise(10_000), cid.Raw).String() + "?format=raw"
	synctest.Test(t, func(t *testing.T) {
		s := newPipeSite(t, d.memory(), gateway.Options{ConcurrencyMax: 1})
		for range 300 {
			s.begin(target)
			time.Sleep(15 * time.Second)
		}
	})
}

func TestPausedListingsShutOutNoOther(t *testing.T) {
	testbed.Long(t)
	d := newDAG(t)
	page := d.file([]byte("page"), 100, true)
	entries := map[string]ipld.Node{}
	for i := range 2000 { // 16 MB
		entries[fmt.Sprint(i, strings.Repeat("n", 8000))] = page
	}
	target := "/ipfs/" + d.shards(entries).Cid().String() + "/"
	synctest.Test(t, func(t *testing.T) {
		s := newPipeSite(t, d.memory(), gateway.Options{})
		for range 6 {
			s.begin(target)
			time.Sleep(15 * time.Second)
		}
	})
}
