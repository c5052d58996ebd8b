package main

import (
	"crypto/rand"
	"embed"
	"encoding/json"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

//go:embed page
var page embed.FS

// A server connects the pages in this machine's browser to the app.
type server struct {
	app  *app.App
	tabs sync.Map // *tab by ID, while its event stream is open

	beginning sync.Mutex // held while a first board is added, so that two tabs do not add one each
}

func (s *server) handler() http.Handler {
	files, _ := fs.Sub(page, "page") // the name is valid
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files))
	mux.HandleFunc("POST /events", s.events) // not GET, which other origins may send
	mux.HandleFunc("GET /tabs/{tab}/files/{card}/{file}", s.download)
	mux.HandleFunc("POST /tabs/{tab}/{action}", s.call)
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if host, _, _ := net.SplitHostPort(r.Host); host != "127.0.0.1" && host != "localhost" { // DNS rebinding
			http.Error(w, "open the board at the address that it has printed", http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Security-Policy", "default-src 'self'; frame-ancestors 'none'")
		w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
		w.Header().Set("X-Content-Type-Options", "nosniff")
		mux.ServeHTTP(w, r)
	}))
}

// events opens a tab, and streams its events as lines of JSON. The tab ends with the request.
func (s *server) events(w http.ResponseWriter, r *http.Request) {
	s.beginning.Lock()
	err := ensureBoard(r.Context(), s.app)
	s.beginning.Unlock()
	if failed(w, err) {
		return
	}

	space, doc, err := openBoard(r.Context(), s.app, r.FormValue("board"))
	if failed(w, err) {
		return
	}
	defer space.Close()
	defer doc.Close()
	t := &tab{id: rand.Text(), app: s.app, space: space, doc: doc}
	if t.session, err = app.Enter(r.Context(), doc, Person{}); err == nil {
		defer t.session.Close()
		t.id = t.session.ID()
	} else if !errors.Is(err, app.ErrRole) && failed(w, err) {
		return
	}
	t.editor = doc.Editor(app.EditorOptions{Origin: t.id})
	s.tabs.Store(t.id, t)
	defer s.tabs.Delete(t.id)
	if err := t.follow(r.Context(), func(event object) { send(w, event) }); err != nil {
		send(w, object{"error": err.Error()})
	}
}

func (s *server) call(w http.ResponseWriter, r *http.Request) {
	t, err := s.tab(r)
	if failed(w, err) {
		return
	}
	var answer any
	var q request
	if action := r.PathValue("action"); action == "attach" {
		answer, err = t.attach(r.Context(), app.ID(r.URL.Query().Get("card")), r.URL.Query().Get("name"), r.Body)
	} else if err = json.NewDecoder(r.Body).Decode(&q); err == nil {
		answer, err = t.call(r.Context(), action, q)
	}
	if !failed(w, err) {
		send(w, answer)
	}
}

// download serves an attachment so that a browser saves it and never runs it.
func (s *server) download(w http.ResponseWriter, r *http.Request) {
	t, err := s.tab(r)
	if failed(w, err) {
		return
	}
	file, err := t.open(r.Context(), app.ID(r.PathValue("card")), app.ID(r.PathValue("file")))
	if failed(w, err) {
		return
	}
	defer file.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", "attachment")
	w.Header().Set("Content-Security-Policy", "sandbox; default-src 'none'")
	http.ServeContent(w, r, "", time.Time{}, file)
}

func (s *server) tab(r *http.Request) (*tab, error) {
	if t, ok := s.tabs.Load(r.PathValue("tab")); ok {
		return t.(*tab), nil
	}
	return nil, app.ErrClosed
}

// send ignores errors: a broken connection ends the request's context.
func send(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
	_ = http.NewResponseController(w).Flush()
}

// failed answers with err, if there is one. After a conflict the page reads the board again and retries.
func failed(w http.ResponseWriter, err error) bool {
	if errors.Is(err, app.ErrVersion) || errors.Is(err, app.ErrClosed) {
		http.Error(w, err.Error(), http.StatusConflict)
	} else if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
	return err != nil
}
