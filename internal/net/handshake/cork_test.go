package handshake_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/sec"
)

type countingConn struct {
	net.Conn
	writes atomic.Int64
}

func (c *countingConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// securePair secures both ends of a connection.
func securePair(ctx context.Context, t *testing.T, near, far net.Conn) (dialer, listener sec.SecureConn) {
	t.Helper()
	a, _ := newTransport(t)
	b, id := newTransport(t)
	accepted := make(chan error)
	go func() {
		var err error
		listener, err = b.SecureInbound(ctx, far, "")
		accepted <- err
	}()
	dialer, err := a.SecureOutbound(ctx, near, id)
	if other := <-accepted; err != nil || other != nil {
		t.Fatal(err, other)
	}
	return dialer, listener
}

func TestRecordsShareASystemCall(t *testing.T) {
	const frames, frameSize = 16, 64 << 10
	near, far := pair(t)
	counted := &countingConn{Conn: near}
	dialer, listener := securePair(t.Context(), t, counted, far)
	sent := make([]byte, frames*frameSize)
	rand.Read(sent)
	counted.writes.Store(0)
	written := make(chan error)
	go func() {
		_, err := dialer.Write(sent)
		written <- err
	}()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(listener, got); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("wrong bytes: %v", err)
	}
	if err := <-written; err != nil || counted.writes.Load() != frames {
		t.Errorf("%d writes, want %d: %v", counted.writes.Load(), frames, err)
	}
}

func TestCloseInterruptsAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		dialer, _ := securePair(t.Context(), t, near, far)
		written := make(chan error)
		go func() {
			_, err := dialer.Write(make([]byte, 1<<20))
			written <- err
		}()
		synctest.Wait()
		began := time.Now()
		dialer.Close()
		if err := <-written; err == nil || time.Since(began) > 0 {
			t.Errorf("the write ended after %v with %v", time.Since(began), err)
		}
	})
}
