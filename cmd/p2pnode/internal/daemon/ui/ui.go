// Package ui is the daemon's web page: static files that need no build and load nothing from other servers.
//
// The page uses the control API. Routes below /ui/ add what a browser cannot do with that alone: downloads
// that outlive a tab, links that save a file, and QR codes. The editor is the client of package bridge, below /p2pnode/.
// All need the API's token, which the page gets in exchange for a key in its address.
//
// Invariant: a key works once. An address ends up in the browser's command line and history, where
// other users of the machine may read it; the token never does.
package ui

import (
	"context"
	"embed"
	"io"
	"io/fs"
	"net"
	"net/http"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/uploadlink"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/doc/bridge"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/node"
)

//go:embed page
var files embed.FS

// policy restricts the page to its own files and server, and keeps it out of frames. Trusted Types make
// the browser refuse every assignment of a string as HTML.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// Page serves the page, its routes below /ui/, and the control API below /api/.
type Page struct {
	http.Handler
	tokens    keys[string]
	token     string
	downloads *downloads
	inbox     *inbox
	editors   *bridge.Server
}

// Options configure a page.
type Options struct {
	Token  string   // that the control API demands
	Repo   string   // the node's folder
	Inbox  string   // the folder for uploads from other browsers
	Listen []string // the node's setting

	Clients *connlimit.Budget // for upload links; default: each has its own
}

// New makes the page of a node and its control API. Close must be called.
func New(n *node.Node, api http.Handler, o Options) (*Page, error) {
	page, err := fs.Sub(files, "page")
	if err != nil {
		return nil, err
	}
	token := o.Token
	in := &inbox{state: inboxState{Folder: o.Inbox}, options: uploadlink.Options{Dir: o.Inbox, Repo: o.Repo, Listen: o.Listen, Clients: o.Clients}}
	in.options.Tunnel = func(ctx context.Context, key, via string) (net.Conn, string, error) {
		return adapter.Of(n).OpenTunnel(ctx, key, via)
	}

	mux := http.NewServeMux()
	p := &Page{Handler: mux, token: token, downloads: &downloads{node: n, repo: o.Repo}, inbox: in}
	p.downloads.restore(context.Background())
	p.downloads.restoreUnfinished()
	uploads := &answers{token: token}
	saves := &saves{node: n}
	docs := documents{n, new(doccache.Cache)}
	p.editors = bridge.New(bridge.Options{Token: token, Open: docs.openForEditor})

	// These handlers check a token or a single-use key themselves.
	mux.Handle("/api/", uploads.record(api))
	mux.HandleFunc("GET /answer/{id}", uploads.serve)
	mux.HandleFunc("POST /token", p.redeem)
	mux.HandleFunc("GET /save/{key}", saves.serve)
	mux.Handle(bridge.Prefix, p.editors)

	mux.Handle("POST /ui/save", route(token, saves.link))
	mux.Handle("POST /ui/describe", route(token, saves.describe))
	mux.Handle("POST /ui/secrets", route(token, secrets))
	mux.Handle("POST /ui/free", route(token, space{n}.free))
	mux.Handle("POST /ui/ticket", route(token, tickets{n}.show))
	mux.Handle("POST /ui/qr", route(token, qrCode))
	mux.Handle("POST /ui/downloads/add", route(token, p.downloads.add))
	mux.Handle("POST /ui/downloads/ls", route(token, p.downloads.list))
	mux.Handle("POST /ui/downloads/rm", route(token, p.downloads.remove))
	mux.Handle("POST /ui/downloads/retry", route(token, p.downloads.retry))
	mux.Handle("POST /ui/inbox/start", route(token, in.start))
	mux.Handle("POST /ui/inbox/state", route(token, in.read))
	mux.Handle("POST /ui/inbox/end", route(token, in.end))
	mux.Handle("POST /ui/inbox/clear", route(token, in.clear))
	mux.Handle("POST /ui/folders", route(token, liveFolders{o.Repo}.list))
	mux.Handle("POST /ui/doc/outline", route(token, docs.outline))

	// The static files hold no secret, and need no token.
	static := http.FileServerFS(page)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-cache") // an upgrade changes the files
		static.ServeHTTP(w, r)
	})
	return p, nil
}

// Link returns a path, with a new key, that opens the page once.
func (p *Page) Link() string { return "/#" + p.tokens.issue(p.token) }

// Close ends the page's editors, its downloads and its link for uploads, and waits for them.
func (p *Page) Close() {
	p.editors.Close()
	p.downloads.close()
	p.inbox.close()
}

func (p *Page) redeem(w http.ResponseWriter, r *http.Request) {
	token, ok := p.tokens.use(bearer(r))
	if !ok {
		http.Error(w, "unknown or used key: run p2pnode ui", http.StatusForbidden)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	io.WriteString(w, token)
}
