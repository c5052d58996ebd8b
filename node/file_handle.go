package node

import (
	"context"
	"io"
	"sync"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
)

// handle is the lifetime of a file, tree or Adder. It can be closed during a call: close cancels
// the call, and whichever of the two ends last releases the resources. A nil handle, that of a
// zero value, admits nothing.
type handle struct {
	node    *lifetime.Lifetime
	own     lifetime.Lifetime
	release func() // set before the handle is handed out

	mu    sync.Mutex // guards the following field, and orders enter and close
	calls int
}

// bind returns a context that ends when the handle or its node is closed.
func (h *handle) bind(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancelNode := h.node.Bind(ctx)
	ctx, cancelOwn := h.own.Bind(ctx)
	return ctx, func() { cancelOwn(); cancelNode() }
}

// enter begins a call, which must be ended with leave.
func (h *handle) enter() error {
	if h == nil {
		return lifetime.ErrZero
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.own.Err(); err != nil {
		return err
	}
	if err := h.node.Err(); err != nil {
		return err
	}
	h.calls++
	return nil
}

// leave ends a call. If err is not nil and the call was cut short, *err names the handle or node that was
// closed.
func (h *handle) leave(err *error) {
	if err != nil && *err != io.EOF {
		*err = h.own.Explain(h.node.Explain(*err))
	}
	h.mu.Lock()
	h.calls--
	last := h.calls == 0 && h.own.Err() != nil
	h.mu.Unlock()
	if last {
		h.release()
	}
}

// close makes calls fail with cause. Only the first close counts.
func (h *handle) close(cause error) {
	if h == nil {
		return
	}
	h.mu.Lock()
	idle := h.calls == 0 && h.own.Err() == nil
	h.own.Close(cause)
	h.mu.Unlock()
	if idle {
		h.release()
	}
}
