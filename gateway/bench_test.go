package gateway_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// BenchmarkSmallFile gets a file of 10 KB over one connection that is kept:
// the short way, and as a request that boxo answers.
func BenchmarkSmallFile(b *testing.B) {
	for _, tt := range []struct {
		name, header string
		raw          bool
		entries      int // of the file's folder, or 0 for none
	}{
		{name: "boxo", header: slowly + "\r\n", raw: true},
		{name: "quick", raw: true},
		{name: "dag-pb"},
		{name: "among 20", raw: true, entries: 20},
		{name: "among 1000", raw: true, entries: 1000},
	} {
		b.Run(tt.name, func(b *testing.B) {
			d := newDAG(b)
			file := d.file(noise(10<<10), 1<<20, tt.raw)
			path := file.Cid().String()
			if tt.entries > 0 {
				entries := make(map[string]ipld.Node)
				for i := range tt.entries {
					entries[fmt.Sprint("file", i)] = file
				}
				path = d.directory(entries).Cid().String() + "/file5"
			}
			s := newSite(b, always(missing("no peers")), d.memory(), gateway.Options{})
			conn, err := net.Dial("tcp", s.server.Listener.Addr().String())
			must.Succeed(d.t, err)
			defer conn.Close()
			r := bufio.NewReader(conn)
			b.SetBytes(10 << 10)
			b.ReportAllocs()
			for b.Loop() {
				fmt.Fprintf(conn, "GET /ipfs/%s HTTP/1.1\r\nHost: 127.0.0.1\r\n%s\r\n", path, tt.header)
				res, err := http.ReadResponse(r, nil)
				must.Succeed(d.t, err)
				if n, err := io.Copy(io.Discard, res.Body); n != 10<<10 || err != nil {
					b.Fatalf("%d bytes, error %v", n, err)
				}
			}
		})
	}
}
