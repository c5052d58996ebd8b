// Package control implements a node's local HTTP API, and its client.
//
// Most programs call [Dial] to reach a daemon, and then [Client.AddFile],
// [Client.Cat], [Client.Get] and [Client.Pin] for files, or [Client.ReadDoc] and
// [Client.EditDoc] for documents. [Explain] classifies an error. [New] returns
// the server's handler for a [node.Node].
//
// A daemon serves the API on a Unix socket that only its owner can open, and
// optionally on a loopback TCP port ([DialTCP]). Without a daemon, a command
// calls the same handler in memory ([Local]). An app that has the repo open
// serves the routes that read ([ServeApp], [DialApp]).
//
// The API changes state, so it never shares an origin with the gateway and
// rejects cross-origin requests. It holds no policy: each route translates to
// a method of the node.
//
// Routes are under /api/v1/. Parameters go in the query or in a form body, and
// every route that changes state is a POST. Most routes return a stream of
// events, one JSON object per line:
//
//	{"v":1,"type":"progress",…}   progress so far
//	{"v":1,"type":"item",…}       one element of a list
//	{"v":1,"type":"result",…}     the last event on success
//	{"v":1,"type":"error",…}      the last event on failure
//
// Routes such as get, cat and car/export return raw data, and put the last
// event in the P2pnode-Result trailer.
//
// Invariant: a response is complete only with its result. A client that gets
// none, in the stream or the trailer, reports an error.
package control

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/p2pnode/p2pnode/internal/base/tracing"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// Limits of the server.
const (
	readHeaderTimeout = 5 * time.Second
	headerBytesMax    = 64 << 10
	// bodyBytesMax bounds the body of requests that stream none: their parameters.
	bodyBytesMax = 2 << 20
	// bufferSize is the size of I/O buffers, in bytes. The default of net/http costs a system call for every 4 KiB.
	bufferSize = 256 << 10
	// drainMax is how long the server keeps reading a failed upload, so that its sender sees the error instead of a
	// broken connection.
	drainMax = 10 * time.Second
)

// Options configures the server. With the zero value, the stop and ui routes fail.
type Options struct {
	// Status is the base of the status route's result; the server adds the node's fields.
	Status Status

	// Stop starts a shutdown and must not wait for it. Nil: the stop route fails.
	Stop func()

	// Page starts the web UI if needed, and returns its URL. Nil: the ui route fails.
	Page func() (string, error)

	// LocalLink returns the web link of a ticket for the local network, and serves it. Nil: only hosts make links.
	LocalLink func(ctx context.Context, ticket string) (string, error)

	// LinkOrigins returns the schemes and hosts that those links have now, the best first. Nil: they are listed as paths.
	LinkOrigins func() []string

	// URLs serves private content to players and browsers. Nil: the url route fails.
	URLs URLs

	// Token, if not empty, must be in the Authorization header of every request,
	// as "Bearer TOKEN".
	Token string

	// Profile is that of an add that names none. Zero: build.V1_2025.
	Profile build.Profile

	// Logger receives failed requests. Nil: no logging.
	Logger *slog.Logger

	// TracerProvider records a span for each request that moves content. Nil: none.
	TracerProvider trace.TracerProvider
}

// server is the handler's state.
type server struct {
	node       *node.Node
	options    Options
	started    time.Time
	fetches    fetches
	loans      loans
	assemblies assemblies
	docCache   doccache.Cache
}

// New returns the handler of a node's control API.
func New(n *node.Node, o Options) http.Handler {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &server{node: n, options: o, started: time.Now()}
	traced := tracing.Control(o.TracerProvider, muxOf(s.routes()))
	return &guard{token: o.Token, inner: withRevisions(traced, http.NotFound)}
}

// Server returns an HTTP server for h, with a header timeout and size limit.
func Server(h http.Handler) *http.Server {
	return announceShutdown(&http.Server{
		Handler:           h,
		ReadHeaderTimeout: readHeaderTimeout,
		MaxHeaderBytes:    headerBytesMax,
		ErrorLog:          slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	})
}
