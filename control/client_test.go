package control_test

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
)

// answers is a daemon that always says the same, and then hangs up.
func answers(t *testing.T, raw string) *control.Client {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			buf := make([]byte, 4096)
			conn.Read(buf)
			io.WriteString(conn, raw)
			conn.Close()
		}
	}()
	c := control.DialTCP(l.Addr().String(), "")
	t.Cleanup(func() { l.Close(); <-done; c.Close() })
	return c
}

// An answer without its end is an error, however it was cut off.
func TestTruncatedAnswers(t *testing.T) {
	chunk := func(s string) string { return fmt.Sprintf("%x\r\n%s\r\n", len(s), s) }
	head := "HTTP/1.1 200 OK\r\nTrailer: P2pnode-Result\r\nTransfer-Encoding: chunked\r\n\r\n"
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := errors.Join(w.WriteHeader(&tar.Header{Name: ".", Typeflag: tar.TypeDir}), w.Close()); err != nil {
		t.Fatal(err)
	}
	for what, raw := range map[string]string{
		"no answer":          "",
		"no body":            head,
		"cut in a chunk":     head + "ffff\r\nabc",
		"no last chunk":      head + chunk(archive.String()),
		"no trailer":         head + chunk(archive.String()) + "0\r\n\r\n",
		"nonsense trailer":   head + chunk(archive.String()) + "0\r\nP2pnode-Result: nonsense\r\n\r\n",
		"progress as end":    head + chunk(archive.String()) + "0\r\nP2pnode-Result: {\"v\":1,\"type\":\"progress\"}\r\n\r\n",
		"error of no code":   head + "0\r\nP2pnode-Result: {\"v\":1,\"type\":\"error\"}\r\n\r\n",
		"events cut off":     "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{\"v\":1,\"type\":\"item\"}\n",
		"events of the next": "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{\"v\":2,\"type\":\"result\"}\n",
	} {
		t.Run(what, func(t *testing.T) {
			c := answers(t, raw)
			if _, err := c.Status(t.Context()); err == nil {
				t.Error("status: no error")
			}
			tree, err := c.Get(t.Context(), control.Ref{Ref: hello}, "")
			if err != nil {
				return
			}
			defer tree.Close()
			for err == nil {
				_, err = tree.Next()
			}
			if errors.Is(err, io.EOF) {
				t.Error("get: ended as if it were complete")
			}
		})
	}
}

// Who gives up before a daemon answers has not found out that there is none.
func TestDialCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := control.Dial(ctx, t.TempDir()); !errors.Is(err, context.Canceled) || errors.Is(err, control.ErrNoDaemon) {
		t.Errorf("got %v", err)
	}
}

// An iterator that yields again after its loop has ended panics.
func TestAListingEndsWithItsLoopAndContext(t *testing.T) {
	item := `{"v":1,"type":"item","cid":"bafkqaaa"}` + "\n"
	c := answers(t, "HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\n\r\n"+item+item)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	c.Shares(ctx)(func(_ control.Share, err error) bool {
		if err != nil || ctx.Err() != nil {
			t.Errorf("got the error %v while the context has %v, want one item before its end", err, ctx.Err())
		}
		cancel()
		return false
	})
}

func TestLongArgumentIsMisuse(t *testing.T) {
	_, err := newClient(t).Cat(t.Context(), control.Ref{Ref: strings.Repeat("n", 100_000)}, 0, -1, "")
	if codeOf(err) != control.CodeUsage || !strings.Contains(err.Error(), "ref has 100000 bytes") {
		t.Errorf("got %v, with code %v", err, codeOf(err))
	}
}
