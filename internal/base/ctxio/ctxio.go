// Package ctxio makes a caller's io.Reader or io.Writer obey a context, even while it blocks.
//
// Go cannot stop a blocked Read or Write, so each runs on a goroutine of its own. When the
// context ends, the operation gets a moment to return, is then interrupted by a deadline if the
// stream has deadlines, and is otherwise abandoned. It does not copy or buffer.
//
// Invariant: at most one operation is abandoned, and none starts after the context has ended.
// The abandoned one keeps its buffer, which must not be reused after an error.
package ctxio

import (
	"bytes"
	"context"
	"errors"
	"io"
	"runtime"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// grace is how long an operation may go on after the context has ended. It is long enough for a stream that does not
// block, which is therefore never in use after the call has returned.
const grace = 250 * time.Millisecond

// Errors of streams that are nil.
var (
	ErrNilReader = errors.New("the reader is nil")
	ErrNilWriter = errors.New("the writer is nil")
)

// Obedient marks a reader that already returns when its consumer's context ends, such as a
// decoder on top of a Reader. Wrapping it once more would only cost time.
type Obedient struct{ io.Reader }

// Reader returns a reader of r that fails with the cause of ctx once that has ended.
func Reader(ctx context.Context, r io.Reader) io.Reader {
	return reader(ctx, r, func(p []byte) (int, error) { return r.Read(p) })
}

// FullReader is Reader for a consumer that has no use for short reads: each Read goes on until
// the buffer is full or r returns an error, which takes one goroutine instead of one per read of r.
func FullReader(ctx context.Context, r io.Reader) io.Reader {
	return reader(ctx, r, func(p []byte) (n int, err error) {
		for n < len(p) && err == nil && ctx.Err() == nil {
			var more int
			more, err = r.Read(p[n:])
			n += more
		}
		return n, err
	})
}

func reader(ctx context.Context, r io.Reader, read stream) stream {
	switch r := r.(type) {
	case nil:
		return func([]byte) (int, error) { return 0, ErrNilReader }
	case *bytes.Reader, *bytes.Buffer, *strings.Reader:
		return inMemory(ctx, read)
	case interface{ SetReadDeadline(time.Time) error }:
		return blocking(ctx, read, r.SetReadDeadline)
	default:
		return blocking(ctx, read, nil)
	}
}

// Writer returns a writer to w that fails with the cause of ctx once that has ended.
func Writer(ctx context.Context, w io.Writer) io.Writer {
	switch w := w.(type) {
	case nil:
		return stream(func([]byte) (int, error) { return 0, ErrNilWriter })
	case *bytes.Buffer, *strings.Builder:
		return inMemory(ctx, w.Write)
	case interface {
		io.Writer
		SetWriteDeadline(time.Time) error
	}:
		return blocking(ctx, w.Write, w.SetWriteDeadline)
	default:
		return blocking(ctx, w.Write, nil)
	}
}

// stream is a Read or a Write method.
type stream func([]byte) (int, error)

func (s stream) Read(p []byte) (int, error)  { return s(p) }
func (s stream) Write(p []byte) (int, error) { return s(p) }

// inMemory checks ctx and then calls op directly. A stream that never blocks needs no goroutine.
func inMemory(ctx context.Context, op stream) stream {
	return func(p []byte) (int, error) {
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		return op(p)
	}
}

// blocking runs each operation on a goroutine, so that the caller can return when ctx ends. setDeadline may be nil.
func blocking(ctx context.Context, op stream, setDeadline func(time.Time) error) stream {
	return inMemory(ctx, func(p []byte) (int, error) {
		o := &operation{done: make(chan struct{})}
		go o.run(op, p)
		select {
		case <-o.done:
			return o.result()
		case <-ctx.Done():
		}

		// Give the operation its grace period. Then interrupt it by a deadline, wait again, and clear the deadline.
		if !o.endsSoon() && setDeadline != nil && setDeadline(time.Now()) == nil {
			o.endsSoon()
			_ = setDeadline(time.Time{}) // it fails only on a stream that was closed meanwhile
		}
		return 0, context.Cause(ctx)
	})
}

// operation is one Read or Write. Its fields are set when done is closed.
type operation struct {
	done     chan struct{}
	n        int
	err      error
	returned bool
	panicked any
}

func (o *operation) run(op stream, p []byte) {
	defer func() {
		o.panicked = recover()
		close(o.done)
	}()
	o.n, o.err = op(p)
	o.returned = true
}

// result ends as the operation did, so that the caller can recover from a panic of its stream.
func (o *operation) result() (int, error) {
	if o.panicked != nil {
		panic(o.panicked)
	}
	if !o.returned {
		runtime.Goexit()
	}
	return o.n, o.err
}

func (o *operation) endsSoon() bool { return !backoff.SleepUnless(o.done, grace) }
