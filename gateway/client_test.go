package gateway_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"

	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// ask sends a request over a connection of its own, of which nothing more is read than the headers.
func (s *site) ask(request string) (*http.Response, net.Conn) {
	s.t.Helper()
	conn, err := net.Dial("tcp", s.server.Listener.Addr().String())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	fmt.Fprint(conn, request+"\r\nHost: 127.0.0.1\r\n\r\n")
	res, err := http.ReadResponse(bufio.NewReaderSize(conn, 16), nil)
	if err != nil {
		s.t.Fatal(err)
	}
	return res, conn
}

// big is a file that sockets do not buffer, and the sum of its bytes.
func (d *dag) big() (n ipld.Node, size int64) {
	n, size = d.file(noise(1<<20), 1<<18, true), 1<<20
	for range 3 {
		n, size = d.repeat(n, uint64(size), 4), 4*size
	}
	return n, size
}

// TestPause has a client that takes nothing for longer than content may take to come, and others
// that are served meanwhile though there is one slot. Then it gets the rest.
func TestPause(t *testing.T) {
	testbed.Long(t)
	d := newDAG(t)
	n, size := d.big()
	s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{ConcurrencyMax: 1, RetrievalTimeout: time.Second, PauseMax: time.Minute})
	res, _ := s.ask("GET /ipfs/" + n.Cid().String() + " HTTP/1.1")
	for s.get("/ipfs/bafkqaaa").StatusCode == http.StatusTooManyRequests { // until the first is paused
	}
	s.get("/ipfs/bafkqaaa").want(t, 200)
	sum := checksum{}
	if got, err := io.Copy(&sum, res.Body); got != size || err != nil {
		t.Fatalf("%d of %d bytes, %v", got, size, err)
	}
	want := checksum{}
	for range size >> 20 {
		want.Write(noise(1 << 20))
	}
	if sum != want {
		t.Error("after the pause other bytes came")
	}
}

// checksum is of bytes and their places.
type checksum struct{ sum, size uint64 }

func (c *checksum) Write(p []byte) (int, error) {
	for _, b := range p {
		c.size++
		c.sum = c.sum*1099511628211 + uint64(b)
	}
	return len(p), nil
}

// TestBrokenForOldClients breaks off archives that go to clients of HTTP/1.0, which take the end of
// the connection for the end of the answer, unless it is an error.
func TestBrokenForOldClients(t *testing.T) {
	d := newDAG(t)
	f := d.file(noise(100_000), 1000, true)
	dir := d.directory(map[string]ipld.Node{"f": f})
	_, last := leaves(d, f)
	whole, torn := d.memory(), d.memory()
	torn.delete(last)
	for _, format := range []string{"tar", "car"} {
		request := "GET /ipfs/" + dir.Cid().String() + "?format=" + format + " HTTP/1.0"
		res, _ := newSite(t, always(missing("no peers")), whole, gateway.Options{}).ask(request)
		if size, err := io.Copy(io.Discard, res.Body); err != nil || size < 100_000 {
			t.Errorf("whole %s: %d bytes, %v", format, size, err)
		}
		s := newSite(t, always(missing("no peers")), torn, gateway.Options{})
		conn, err := net.Dial("tcp", s.server.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(conn, request+"\r\nHost: 127.0.0.1\r\n\r\n")
		if answer, err := io.ReadAll(conn); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("torn %s: %d bytes look whole, %v", format, len(answer), err)
		}
		conn.Close()
	}
}
