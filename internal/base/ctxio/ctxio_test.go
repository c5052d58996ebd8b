package ctxio_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/ctxio"
)

type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }

func second(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	t.Cleanup(cancel)
	return ctx
}

func TestBlockedStreamIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := io.Pipe()
		defer r.Close()
		_, w := io.Pipe()
		defer w.Close()
		_, readErr := ctxio.Reader(second(t), r).Read(make([]byte, 1))
		_, writeErr := ctxio.Writer(second(t), w).Write(make([]byte, 1))
		if readErr != context.DeadlineExceeded || writeErr != context.DeadlineExceeded {
			t.Errorf("read: %v; write: %v", readErr, writeErr)
		}
	})
}

func TestConnectionIsInterruptedAndLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		if _, err := ctxio.Reader(second(t), near).Read(make([]byte, 9)); err != context.DeadlineExceeded {
			t.Errorf("read: %v", err)
		}
		go func() { far.Write([]byte("late")); far.Close() }()
		if got, err := io.ReadAll(near); string(got) != "late" || err != nil {
			t.Errorf("afterwards: %q, %v", got, err)
		}
	})
}

func TestBusyStreamIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		returned := false
		r := readFunc(func([]byte) (int, error) {
			<-time.After(time.Second + time.Millisecond)
			returned = true
			return 1, nil
		})
		if _, err := ctxio.Reader(second(t), r).Read(make([]byte, 1)); err == nil || !returned {
			t.Errorf("error %v; the Read had returned: %t", err, returned)
		}
	})
}

func TestErrorsAndPanicsPassThrough(t *testing.T) {
	broken := readFunc(func([]byte) (int, error) { return 1, io.ErrUnexpectedEOF })
	if n, err := ctxio.Reader(t.Context(), broken).Read(make([]byte, 1)); n != 1 || err != io.ErrUnexpectedEOF {
		t.Errorf("read: %d, %v", n, err)
	}
	if _, err := ctxio.Reader(t.Context(), nil).Read(nil); !errors.Is(err, ctxio.ErrNilReader) {
		t.Errorf("nil reader: %v", err)
	}
	defer func() {
		if p := recover(); p != "broken" {
			t.Errorf("recovered %v", p)
		}
	}()
	ctxio.Reader(t.Context(), readFunc(func([]byte) (int, error) { panic("broken") })).Read(nil)
}

func TestFullReader(t *testing.T) {
	r := ctxio.FullReader(t.Context(), iotest.OneByteReader(strings.NewReader("abcde")))
	p := make([]byte, 3)
	if n, err := r.Read(p); string(p[:n]) != "abc" || err != nil {
		t.Errorf("first read: %q, %v", p[:n], err)
	}
	if n, err := r.Read(p); string(p[:n]) != "de" || err != io.EOF {
		t.Errorf("second read: %q, %v", p[:n], err)
	}
}
