package control

import (
	"context"
	"net"
	"net/http"

	"github.com/p2pnode/p2pnode/node"
)

type shutdownKey struct{}

// announceShutdown tells the endless requests of a server when it shuts down.
func announceShutdown(s *http.Server) *http.Server {
	stopping, stop := context.WithCancel(context.Background())
	s.RegisterOnShutdown(stop)
	s.BaseContext = func(net.Listener) context.Context {
		return context.WithValue(context.Background(), shutdownKey{}, stopping)
	}
	return s
}

// endless marks a route that streams until its client leaves. It ends with node.ErrClosed when the server begins to
// shut down, which would otherwise wait for it.
func endless(f func(context.Context, *params, *stream) (any, error)) func(context.Context, *params, *stream) (any, error) {
	return func(ctx context.Context, p *params, out *stream) (any, error) {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		if stopping, ok := ctx.Value(shutdownKey{}).(context.Context); ok {
			defer context.AfterFunc(stopping, func() { cancel(node.ErrClosed) })()
		}
		result, err := f(ctx, p, out)
		if context.Cause(ctx) == node.ErrClosed {
			return nil, node.ErrClosed
		}
		return result, err
	}
}
