//go:build campaign

package growth

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/kubo"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A daemon is a node in this process, with all its servers on one port.
type daemon struct {
	*node.Node
	options node.Options
	server  *httptest.Server
	client  *control.Client // it can lend files
}

// noURLs stands for the daemon's server of private addresses, which this package cannot import.
type noURLs struct{}

func (noURLs) Issue(context.Context, unixfs.Path, string) (string, error) { return "", nil }
func (noURLs) Close() error                                               { return nil }

func start(t *testing.T, o node.Options) *daemon {
	o.Network, o.Listen, o.NoMDNS = "growth", []string{"/ip4/127.0.0.1/tcp/0"}, true
	n, err := node.Open(t.Context(), o)
	must.Succeed(t, err)
	mux := http.NewServeMux()
	api := control.New(n, control.Options{Stop: func() {}, Page: func() (string, error) { return "", nil }, URLs: noURLs{},
		LocalLink: func(ctx context.Context, ticket string) (string, error) {
			return adapter.Of(n).AddLocalLink(ctx, ticket, 1)
		}})
	d := &daemon{Node: n, options: o, server: httptest.NewServer(mux), client: control.Local(api)}
	mux.Handle("/api/v1/", api)
	rpc, err := kubo.NewServer(n, d.server.Listener.Addr(), kubo.ServerOptions{Repo: o.Repo})
	must.Succeed(t, err)
	mux.Handle("/api/v0/", rpc.Handler)
	public := n.Public()
	for mode, o := range map[string]gateway.Options{"fetch": {}, "no-fetch": {NoFetch: true}, "pinned": {Serves: n.IsPublished}} {
		h, err := gateway.New(func(ctx context.Context) block.Getter { return public.Session(ctx) }, public.Local(), o)
		must.Succeed(t, err)
		mux.Handle("/"+mode+"/", http.StripPrefix("/"+mode, h))
	}
	return d
}

func (d *daemon) stop(t *testing.T) {
	d.server.Close()
	d.client.Close()
	must.Succeed(t, d.Close())
}
