package control_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed"
)

func isProfiling(err error) bool {
	return err != nil && strings.Contains(err.Error(), "another profile is running")
}

func TestPprof(t *testing.T) {
	c := newClient(t)

	// Of two at once, one is refused.
	ctx, leave := context.WithCancel(t.Context())
	ended := make(chan error)
	for range 2 {
		go func() {
			_, err := c.Pprof(ctx, time.Hour)
			ended <- err
		}()
	}
	if err := <-ended; !isProfiling(err) {
		t.Errorf("the second profile: %v", err)
	}
	if p, err := c.Pprof(ctx, 0); err != nil || p.CPU != nil {
		t.Errorf("without the CPU: %d bytes of it, %v", len(p.CPU), err)
	}

	// The other ends once the server sees that its client has left.
	leave()
	<-ended
	p, err := c.Pprof(t.Context(), time.Millisecond)
	testbed.Await(t, time.Minute, "the first profile ends", func() bool {
		if isProfiling(err) {
			p, err = c.Pprof(t.Context(), time.Millisecond)
		}
		return !isProfiling(err)
	})
	if err != nil {
		t.Fatal(err)
	}

	for unit, data := range map[string][]byte{"nanoseconds": p.CPU, "inuse_space": p.Heap, "goroutine": p.Goroutine} {
		r, err := gzip.NewReader(bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		if plain, err := io.ReadAll(r); err != nil || !bytes.Contains(plain, []byte(unit)) {
			t.Errorf("no profile of %s: %v", unit, err)
		}
	}
}
