package unixfs_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// The first error in order comes out, and only after everything before it.
func TestFirstErrorInOrder(t *testing.T) {
	m := newMemory()
	root := smallFiles(t, m, 10, 10, 1000)
	for _, path := range []string{"dir-0007/file-0001", "dir-0003/file-0005"} {
		p := unixfs.Path{Root: root.Cid, Segments: strings.Split(path, "/")}
		m.drop(must.Get(unixfs.Resolve(t.Context(), m, p)).Cid)
	}
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			s := &slow{g: m, latency: random(seed, time.Second)}
			w := unixfs.NewWalker(t.Context(), s, root.Cid, unixfs.WalkOptions{})
			n := 0
			var err error
			for ; err == nil; n++ {
				_, err = w.Next()
			}
			if !errors.Is(err, block.ErrNotFound) || !strings.Contains(err.Error(), "dir-0003/file-0005") || n != 1+3*11+1+5+1 {
				t.Errorf("after %d entries: %v", n, err)
			}
			if _, again := w.Next(); again != err {
				t.Errorf("then: %v", again)
			}
			w.Close()
			_, err = unixfs.Fetch(t.Context(), s, root.Cid, unixfs.FetchOptions{})
			var missing *block.NotFoundError
			if !errors.As(err, &missing) || !strings.Contains(err.Error(), missing.Cid.String()) {
				t.Errorf("fetch: %v", err)
			}
		})
	}
}

func TestWalkerCancel(t *testing.T) {
	m := newMemory()
	root := smallFiles(t, m, 10, 10, 1000)
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		cause := errors.New("enough")
		w := unixfs.NewWalker(ctx, &slow{g: m, latency: fixed(time.Second)}, root.Cid, unixfs.WalkOptions{})
		time.AfterFunc(2500*time.Millisecond, func() { cancel(cause) })
		var err error
		for err == nil {
			_, err = w.Next()
		}
		if !errors.Is(err, cause) {
			t.Errorf("Next: %v", err)
		}
		w.Close() // synctest fails if a goroutine is left
		if _, err := unixfs.Fetch(ctx, m, root.Cid, unixfs.FetchOptions{}); !errors.Is(err, cause) {
			t.Errorf("Fetch: %v", err)
		}
	})
}

// explained tells what it was doing when the time was over.
type explained struct {
	g       block.Getter
	missing cid.Cid
}

type phaseError struct{ error }

func (e phaseError) Unwrap() error { return e.error }
func (phaseError) Phase() string   { return "searching" }

func (e explained) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if c != e.missing {
		return e.g.Get(ctx, c)
	}
	<-ctx.Done()
	return block.Block{}, phaseError{ctx.Err()}
}

// TestTimeoutInTheMiddle: whoever reads learns what was waited for, wherever it
// was waited for.
func TestTimeoutInTheMiddle(t *testing.T) {
	m := newMemory()
	data := make([]byte, 10_000)
	for i := range data {
		data[i] = byte(i * i >> 8)
	}
	var last cid.Cid
	root := must.Get(build.File(t.Context(), m, bytes.NewReader(data), build.Options{Profile: tiny()}))
	for c := range m.m {
		if c.Type() == cid.Raw {
			last = c
		}
	}
	g := explained{m, last}
	check := func(what string, err error) {
		t.Helper()
		var phase interface{ Phase() string }
		if !errors.As(err, &phase) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %v", what, err)
		}
	}
	for range 50 {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			f := must.Get(unixfs.Open(ctx, g, root.Cid))
			_, err := f.WriteTo(io.Discard)
			check("file", err)
			_ = f.Close()

			ctx, cancel = context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			w := unixfs.NewWalker(ctx, g, root.Cid, unixfs.WalkOptions{})
			if _, err := w.Next(); err != nil {
				t.Fatal(err)
			}
			_, err = w.WriteTo(io.Discard)
			check("walker", err)
			_ = w.Close()

			ctx, cancel = context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err = unixfs.Fetch(ctx, g, root.Cid, unixfs.FetchOptions{})
			check("fetch", err)
		})
	}
}

// cutOff fails for one block as a getter does whose connection has ended.
type cutOff struct {
	block.Getter
	at cid.Cid
}

func (g cutOff) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if c == g.at {
		return block.Block{}, fmt.Errorf("dial: %w", io.EOF)
	}
	return g.Getter.Get(ctx, c)
}

func TestGettersEOFIsNotTheEnd(t *testing.T) {
	ctx, m := t.Context(), newMemory()
	root := must.Get(build.File(ctx, m, content(3<<20), build.Options{})).Cid
	g := cutOff{m, must.Get(codec.Links(m.m[root]))[1].Cid}
	w := unixfs.NewWalker(ctx, g, root, unixfs.WalkOptions{})
	defer w.Close()
	must.Get(w.Next())
	f := must.Get(unixfs.Open(ctx, g, root))
	defer f.Close()
	_, walked := w.WriteTo(io.Discard)
	_, read := f.WriteTo(io.Discard)
	_, fetched := unixfs.Fetch(ctx, g, root, unixfs.FetchOptions{})
	for name, err := range map[string]error{"Walker": walked, "File": read, "Fetch": fetched} {
		if err == nil || errors.Is(err, io.EOF) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
