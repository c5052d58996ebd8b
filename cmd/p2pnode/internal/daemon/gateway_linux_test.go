package daemon

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/node"
)

// Each of the gateway's listeners sends a small file and its header in one write, which loopback carries in one segment.
func TestSmallFileIsOneWrite(t *testing.T) {
	n, err := node.Open(t.Context(), node.Options{Offline: true})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	file, err := n.Add(t.Context(), bytes.NewReader(make([]byte, 10_000)), node.AddOptions{})
	if err != nil {
		t.Fatal(err)
	}

	d := &Daemon{node: n, config: config.Default(), log: slog.New(slog.DiscardHandler), clients: connlimit.New(0)}
	d.config.Gateway = "127.0.0.1:0"
	if err := d.openGateway(); err != nil {
		t.Fatal(err)
	}
	alone, err := OpenGateway(n, d.config.Gateway, d.log)
	if err != nil {
		t.Fatal(err)
	}

	for _, e := range append(d.endpoints, alone) {
		go e.Server.Serve(e.Listener)
		defer e.Server.Close()

		addr := e.Listener.Addr().String()
		if got := segmentsOf(t, addr, "/ipfs/"+file.Cid.String()); got != 1 {
			t.Errorf("%s answered in %d segments, want 1", addr, got)
		}
	}
}

// segmentsOf returns the number of TCP segments in which a server answers a GET.
func segmentsOf(t *testing.T, addr, path string) uint32 {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, addr)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %s, %v; want the file", path, response.Status, err)
	}

	socket, err := conn.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	info, err := unix.GetsockoptTCPInfo(int(socket.Fd()), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		t.Fatal(err)
	}
	if info.Data_segs_in == 0 {
		t.Skip("this kernel or emulator does not count segments")
	}
	return info.Data_segs_in
}
