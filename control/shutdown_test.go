package control_test

import (
	"context"
	"iter"
	"net"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
)

// follow reads a stream in the background. It returns at the first item, with a channel for the stream's error.
func follow[T any](t *testing.T, items iter.Seq2[T, error]) <-chan error {
	t.Helper()
	next, stop := iter.Pull2(items)
	if _, err, _ := next(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		defer stop()
		for {
			if _, err, ok := next(); err != nil || !ok {
				ended <- err
				return
			}
		}
	}()
	return ended
}

func TestShutdownEndsEndlessRequests(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := control.Server(control.New(newNode(t), control.Options{}))
	go server.Serve(l)
	defer server.Close()
	c, ctx := control.DialTCP(l.Addr().String(), ""), t.Context()
	defer c.Close()
	if _, err := c.CreatePrivateDoc(ctx, "notes", ""); err != nil {
		t.Fatal(err)
	}
	streams := map[string]<-chan error{
		"watch":     follow(t, c.WatchDoc(ctx, "notes")),
		"changes":   follow(t, c.DocChanges(ctx, "notes", "", "")),
		"presences": follow(t, c.Presences(ctx, "notes")),
	}
	bound, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	if err := server.Shutdown(bound); err != nil {
		t.Fatalf("shut down: %v", err)
	}
	for name, ended := range streams {
		if err := <-ended; codeOf(err) != control.CodeUnreachable {
			t.Errorf("%s ended with %v", name, err)
		}
	}
}
