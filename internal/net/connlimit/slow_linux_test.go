package connlimit_test

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A write blocks for longer than any credit, while its client reads 80 kB/s. Only a kernel shows that, so time is real.
func TestSteadyReaderOutlastsAStalledOne(t *testing.T) {
	testbed.Long(t)
	film := make([]byte, 32<<20)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(film) })}
	l := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(connlimit.New(2).Limit(server, l))
	defer server.Close()
	begin := func() io.Reader { return must.Get(http.Get("http://" + l.Addr().String())).Body }

	steady, stalled := begin(), begin()
	admitted := make(chan io.Reader, 1)
	go func() { admitted <- begin() }()
	for pace := time.Tick(100 * time.Millisecond); len(admitted) == 0; <-pace {
		must.Get(io.CopyN(io.Discard, steady, 8000))
	}

	if _, err := io.Copy(io.Discard, steady); err != nil {
		t.Errorf("the steady reader: %v", err)
	}
	if _, err := io.Copy(io.Discard, stalled); err == nil {
		t.Error("the stalled reader has kept its place")
	}
}
