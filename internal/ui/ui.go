// Package ui is the page on which a person sees what a node does, and adds files. It is a few files that
// a browser takes as they are: no build makes them, and they load nothing from elsewhere.
//
// The page knows the control API, and a route for early answers to its uploads. It gets
// the API's token in exchange for a key in its address.
//
// Invariant: a key works once. An address ends up in the browser's command line and history, where
// other users of the machine may read it; the token never does.
package ui

import (
	"crypto/rand"
	"crypto/subtle"
	"embed"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"sync"
)

//go:embed page
var files embed.FS

// policy lets the page load its own files and talk to its own server, and nobody put it into another page.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// keysMax bounds the keys that were handed out and not used. The oldest goes first.
const keysMax = 16

// Page serves the page, and the control API below /api/.
type Page struct {
	http.Handler
	token string

	mu   sync.Mutex // guards the following field
	keys []string
}

// New makes the page for a control API that demands token.
func New(api http.Handler, token string) (*Page, error) {
	page, err := fs.Sub(files, "page")
	if err != nil {
		return nil, err
	}
	static := http.FileServerFS(page)
	mux := http.NewServeMux()
	p := &Page{Handler: mux, token: token}
	uploads := &answers{token: token}
	mux.Handle("/api/", uploads.record(api))
	mux.HandleFunc("GET /answer/{id}", uploads.serve)
	mux.HandleFunc("POST /token", p.redeem)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-cache") // the next version has others
		static.ServeHTTP(w, r)
	})
	return p, nil
}

// Link returns a path, with a new key, that opens the page once.
func (p *Page) Link() string {
	key := rand.Text()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.keys = append(p.keys, key); len(p.keys) > keysMax {
		p.keys = p.keys[1:]
	}
	return "/#" + key
}

func (p *Page) redeem(w http.ResponseWriter, r *http.Request) {
	scheme, key, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") || !p.use(strings.TrimSpace(key)) {
		http.Error(w, "unknown or used key: run p2pnode ui", http.StatusForbidden)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	io.WriteString(w, p.token)
}

// use forgets a key and reports whether it was valid.
func (p *Page) use(key string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := len(p.keys)
	p.keys = slices.DeleteFunc(p.keys, func(k string) bool { return subtle.ConstantTimeCompare([]byte(k), []byte(key)) == 1 })
	return len(p.keys) < before
}
