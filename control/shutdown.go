package control

import (
	"context"
	"net"
	"net/http"

	"github.com/p2pnode/p2pnode/node"
)

type shutdownKey struct{}

// announceShutdown lets the requests of a server use untilShutdown.
func announceShutdown(s *http.Server) *http.Server {
	stopping, stop := context.WithCancel(context.Background())
	s.RegisterOnShutdown(stop)
	s.BaseContext = func(net.Listener) context.Context {
		return context.WithValue(context.Background(), shutdownKey{}, stopping)
	}
	return s
}

// untilShutdown ends a request's context with node.ErrClosed when its server begins to shut down. It is for a
// request that never finishes, and would hold up the shutdown.
func untilShutdown(ctx context.Context) (context.Context, context.CancelFunc) {
	stopping, ok := ctx.Value(shutdownKey{}).(context.Context)
	if !ok {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	detach := context.AfterFunc(stopping, func() { cancel(node.ErrClosed) })
	return ctx, func() { detach(); cancel(nil) }
}
