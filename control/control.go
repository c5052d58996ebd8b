// Package control implements a node's local HTTP API: a server over a
// [node.Node], and the [Client] that the command line uses. A daemon serves the
// API on a Unix socket that only its owner can open ([Dial]), and optionally on
// a loopback TCP port ([DialTCP]). Without a daemon, a command calls the same
// handler in memory ([Local]).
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
	"context"
	"log/slog"
	"net/http"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/p2pnode/p2pnode/internal/base/tracing"
	"github.com/p2pnode/p2pnode/internal/doc/mirrorcache"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// Limits of the server.
const (
	readHeaderTimeout = 5 * time.Second
	headerBytesMax    = 64 << 10
	// bodyBytesMax bounds the body of requests that stream none: their parameters.
	bodyBytesMax = 2 << 20
	// bufferSize is what is moved at once, in bytes: the default of net/http
	// costs a system call for every 4 KiB.
	bufferSize = 256 << 10
	// drainMax is how long a failed upload is read on, so that its sender gets
	// to see the error instead of a broken connection.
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
	mirrors    mirrorcache.Cache
}

// New returns the handler of a node's control API.
func New(n *node.Node, o Options) http.Handler {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := &server{node: n, options: o, started: time.Now()}
	mux := http.NewServeMux()
	events := func(pattern string, f func(context.Context, *params, *stream) (any, error)) {
		mux.HandleFunc(pattern, s.events(f))
	}
	events("GET /api/v1/id", s.id)
	events("GET /api/v1/status", s.status)
	events("POST /api/v1/stop", s.stop)
	events("POST /api/v1/ui", s.page)
	events("GET /api/v1/transfers", s.transfers)
	events("GET /api/v1/ls", s.list)
	events("GET /api/v1/pin/ls", s.pins)
	events("POST /api/v1/pin/add", s.pin)
	events("POST /api/v1/pin/update", s.updatePin)
	events("POST /api/v1/pin/rm", s.unpin)
	events("GET /api/v1/shares/ls", s.shares)
	events("POST /api/v1/shares/rm", s.unshare)
	events("POST /api/v1/tickets/withdraw", s.withdraw)
	events("GET /api/v1/shares/ticket", s.ticket)
	events("POST /api/v1/tickets/open", s.openTicket)
	events("POST /api/v1/routes/add", s.addRoutes)
	events("GET /api/v1/downloads/ls", s.downloads)
	events("POST /api/v1/downloads/rm", s.removeDownload)
	events("GET /api/v1/in-place", s.inPlace)
	events("GET /api/v1/room", s.room)
	events("POST /api/v1/gc", s.gc)
	events("POST /api/v1/verify", s.verify)
	events("GET /api/v1/stat", s.stat)
	events("GET /api/v1/limits", s.limits)
	events("POST /api/v1/limits", s.setLimits)
	events("GET /api/v1/relay", s.relay)
	events("POST /api/v1/relay", s.setRelay)
	events("GET /api/v1/peers", s.peers)
	events("POST /api/v1/peers/connect", s.connect)
	events("GET /api/v1/peers/score", s.scores)
	events("POST /api/v1/peers/ban", s.ban)
	events("POST /api/v1/peers/allow", s.allow)
	events("GET /api/v1/doctor", s.doctor)
	events("GET /api/v1/find", s.find)
	events("POST /api/v1/provide", s.provide)
	events("POST /api/v1/provide/all", s.provideAll)
	events("POST /api/v1/offer", s.offer)
	events("GET /api/v1/offers", endless(s.offers))
	events("GET /api/v1/progress", s.progress)
	mux.HandleFunc("POST /api/v1/loan", s.loan)
	mux.HandleFunc("POST /api/v1/add", s.upload(s.add))
	mux.HandleFunc("POST /api/v1/car/import", s.upload(s.carImport))
	mux.HandleFunc("POST /api/v1/car/import-parts", s.upload(s.carImportParts))
	mux.HandleFunc("GET /api/v1/get", s.data(s.get))
	mux.HandleFunc("GET /api/v1/cat", s.data(s.cat))
	mux.HandleFunc("GET /api/v1/car/export", s.data(s.carExport))
	mux.HandleFunc("POST /api/v1/backup", s.data(s.backup))
	s.routeAssemble(mux)
	s.routeDocs(mux)
	s.routeMembers(mux)
	s.routeDevice(mux)
	s.routeKeeper(mux)
	s.routeAttach(mux)
	s.routeValues(mux)
	s.routeNames(mux)
	s.routePubsub(mux)
	return &guard{token: o.Token, inner: tracing.Control(o.TracerProvider, mux)}
}

// routeDocs adds the routes of documents.
func (s *server) routeDocs(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v1/doc/ls", s.events(s.docList))
	mux.HandleFunc("POST /api/v1/doc/create", s.events(s.docCreate))
	mux.HandleFunc("POST /api/v1/doc/fork", s.events(s.docFork))
	mux.HandleFunc("POST /api/v1/doc/create-private", s.events(s.docCreatePrivate))
	mux.HandleFunc("POST /api/v1/doc/fork-private", s.events(s.docForkPrivate))
	mux.HandleFunc("POST /api/v1/doc/open", s.events(s.docOpen))
	mux.HandleFunc("GET /api/v1/doc/get", s.events(s.docGet))
	mux.HandleFunc("GET /api/v1/doc/at", s.events(s.docAt))
	mux.HandleFunc("POST /api/v1/doc/set", s.eventsUpTo(opsBytesMax, s.docSet))
	mux.HandleFunc("POST /api/v1/doc/rm", s.events(s.docRemove))
	mux.HandleFunc("POST /api/v1/doc/forget", s.events(s.docForget))
	mux.HandleFunc("POST /api/v1/doc/compact", s.events(s.docCompact))
	mux.HandleFunc("POST /api/v1/doc/rebuild", s.events(s.docRebuild))
	mux.HandleFunc("GET /api/v1/doc/watch", s.events(endless(s.docWatch)))
	mux.HandleFunc("GET /api/v1/doc/log", s.events(s.docLog))
	mux.HandleFunc("POST /api/v1/doc/share", s.events(s.ownersIfPrivate(s.docShare)))
	mux.HandleFunc("GET /api/v1/doc/members", s.events(s.docMembers))
	mux.HandleFunc("POST /api/v1/doc/grant", s.events(s.ownersIfPrivate(s.docGrant)))
	mux.HandleFunc("POST /api/v1/doc/text", s.upload(s.docText))
	mux.HandleFunc("POST /api/v1/doc/import", s.upload(s.docImport))
	mux.HandleFunc("GET /api/v1/doc/export", s.data(s.docExport))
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
