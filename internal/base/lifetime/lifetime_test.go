package lifetime

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

var errClosed = errors.New("closed")

func TestCloseCancelsAndWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Lifetime
		ctx, call, err := l.Admit(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		call.Aside(func() {}) // it is waited for again afterwards
		closed := make(chan struct{})
		go func() { l.Close(errClosed); close(closed) }()
		synctest.Wait()
		select {
		case <-closed:
			t.Fatal("Close did not wait for the call")
		default:
		}
		err = ctx.Err()
		call.End(&err)
		<-closed
		if !errors.Is(err, errClosed) || errors.Is(err, context.Canceled) {
			t.Errorf("the call ended with %v", err)
		}
		l.Close(errors.New("again"))
		if _, _, err := l.Admit(t.Context()); err != errClosed {
			t.Errorf("Admit after Close: %v", err)
		}
	})
}

func TestCloseFromACallback(t *testing.T) {
	var l Lifetime
	ctx, call, _ := l.Admit(t.Context())
	call.Aside(func() { l.Close(errClosed) })
	if context.Cause(ctx) != errClosed {
		t.Errorf("cause: %v", context.Cause(ctx))
	}
	call.End(nil)
}

func TestBind(t *testing.T) {
	var l Lifetime
	_, cancel := l.Bind(t.Context())
	cancel()
	before, _ := l.Bind(t.Context())
	if len(l.calls) != 1 {
		t.Errorf("%d contexts are remembered, want 1", len(l.calls))
	}
	l.Close(errClosed)
	after, _ := l.Bind(t.Context())
	zero, _ := (*Lifetime)(nil).Bind(t.Context())
	if context.Cause(before) != errClosed || context.Cause(after) != errClosed || context.Cause(zero) != ErrZero {
		t.Errorf("causes: %v, %v, %v", context.Cause(before), context.Cause(after), context.Cause(zero))
	}
}
