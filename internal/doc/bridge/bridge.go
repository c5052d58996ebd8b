// Package bridge connects the pages in this machine's browser to documents. It is the server of app.Handler and of the
// daemon's editor, and its folder client is the JavaScript that they serve.
//
// A tab has one WebSocket (socket.go), with calls, feeds and open documents (open.go). An open document is edited in
// exchanges, one at a time (exchange.go): the page names the version that it shows and at most one edit of it, and the
// answer takes its screen to a later version. The server sends no content unasked, only a notice that there is news. So
// the page never merges an edit that is in flight, and nothing piles up for a slow page.
//
// Invariant: while a Server runs, a repeated exchange gets the first one's answer and has no effect.
package bridge

import (
	"context"
	"crypto/subtle"
	"embed"
	"encoding/json"
	"errors"
	"net/http"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/net/localweb"
)

// Prefix begins all paths of a Server.
const Prefix = "/p2pnode/"

const (
	// socketsMax bounds the connected tabs.
	socketsMax = 256
	// receiptsMax bounds the editors whose last exchange is remembered.
	receiptsMax = 4096
)

//go:embed client/*.js
var client embed.FS

// Call answers a page's call. The result is sent as JSON.
type Call func(ctx context.Context, args json.RawMessage) (any, error)

// Feed sends values to a page until ctx ends. send waits for a slow page.
type Feed func(ctx context.Context, args json.RawMessage, send func(any)) error

// Options say what a page may use. The zero value refuses every page.
type Options struct {
	Token string
	// Open opens the document that a page names.
	Open  func(ctx context.Context, name string) (*Doc, error)
	Calls map[string]Call
	Feeds map[string]Feed
	// Explain returns the message that a page gets for an error. Default: the error's own.
	Explain func(error) string
}

// Server serves the paths below [Prefix]. It is safe for concurrent use.
type Server struct {
	options Options
	mux     *http.ServeMux
	life    lifetime.Lifetime
	sockets chan struct{} // a token for each

	mu       sync.Mutex
	editors  map[string]*editor // by ID, while their documents are open
	receipts simplelru.LRUCache[string, *receipt]
}

// New returns a Server, which must be closed.
func New(o Options) *Server {
	if o.Explain == nil {
		o.Explain = error.Error
	}
	s := &Server{options: o, mux: http.NewServeMux(), sockets: make(chan struct{}, socketsMax), editors: make(map[string]*editor)}
	s.receipts, _ = simplelru.NewLRU[string, *receipt](receiptsMax, nil) // the size is positive
	s.mux.HandleFunc("GET "+Prefix+"{module}", serveModule)
	s.mux.HandleFunc("GET "+Prefix+"socket", s.serveSocket)
	s.mux.HandleFunc("POST "+Prefix+"files/{editor}", s.withFiles(upload))
	s.mux.HandleFunc("GET "+Prefix+"files/{editor}/{root}", s.withFiles(download))
	return s
}

// ServeHTTP refuses the pages of other origins, whatever they ask for.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	w.Header().Set("Cache-Control", "no-store")
	if !localweb.IsLocalHost(r.Host) || !localweb.IsSameOrigin(r) {
		http.Error(w, "serve page: it has another origin; open the address that the program has printed", http.StatusForbidden)
		return
	}

	ctx, call, err := s.life.Admit(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	defer call.End(nil)
	s.mux.ServeHTTP(w, r.WithContext(ctx))
}

// Close disconnects all pages, and waits for their calls. An http.Server does not close WebSockets.
func (s *Server) Close() { s.life.Close(errors.New("serve page: the program is stopping")) }

// hasToken reads the token from the query, since a page cannot give a WebSocket a header.
func (s *Server) hasToken(r *http.Request) bool {
	given := r.URL.Query().Get("token")
	return given != "" && subtle.ConstantTimeCompare([]byte(given), []byte(s.options.Token)) == 1
}

// serveModule serves the client, which holds no secret and needs no token.
func serveModule(w http.ResponseWriter, r *http.Request) {
	code, err := client.ReadFile("client/" + r.PathValue("module"))
	if err != nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "text/javascript; charset=utf-8")
	w.Write(code) // a page that is gone needs none
}
