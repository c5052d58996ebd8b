package ui

import (
	"bytes"
	"net/http"
	"slices"
	"sync"
)

const (
	// uploadHeader carries the name that the page has given to an upload.
	uploadHeader = "Upload-Id"
	// answersMax bounds the uploads whose answers are kept. The oldest goes first.
	answersMax = 16
	// answerSizeMax bounds what is kept of one answer, in bytes. Its end is kept, where the error is.
	answerSizeMax = 8 << 10
)

// answers records the API's responses to uploads as they are written. A browser reads no response until it has sent the
// whole body, which can take hours after a refusal, so the page asks for it on another connection.
type answers struct {
	token string

	mu   sync.Mutex // guards list, and the body of each
	list []*answer
}

type answer struct {
	id   string
	body []byte
}

func (a *answers) authorized(r *http.Request) bool { return sameSecret(bearer(r), a.token) }

// record returns api, with its answers to the page's uploads kept.
func (a *answers) record(api http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if id := r.Header.Get(uploadHeader); id != "" && a.authorized(r) {
			w = recorder{w, a, a.begin(id)}
		}
		api.ServeHTTP(w, r)
	})
}

func (a *answers) begin(id string) *answer {
	kept := &answer{id: id}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.list = append(a.list, kept)
	if len(a.list) > answersMax {
		a.list = a.list[1:]
	}
	return kept
}

// of returns the answer to an upload so far, which is empty if the upload is unknown.
func (a *answers) of(id string) []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i := slices.IndexFunc(a.list, func(x *answer) bool { return x.id == id }); i >= 0 {
		return slices.Clone(a.list[i].body)
	}
	return nil
}

func (a *answers) serve(w http.ResponseWriter, r *http.Request) {
	if !a.authorized(r) {
		http.Error(w, "wrong token: run p2pnode ui", http.StatusUnauthorized)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	w.Write(a.of(r.PathValue("id")))
}

// recorder copies a response into an answer.
type recorder struct {
	http.ResponseWriter
	all  *answers
	kept *answer
}

func (r recorder) Write(p []byte) (int, error) {
	r.all.mu.Lock()
	body := append(r.kept.body, p...)
	// Drop whole lines from the front, so that the rest is still a sequence of events.
	for len(body) > answerSizeMax {
		_, body, _ = bytes.Cut(body, []byte("\n"))
	}
	r.kept.body = body
	r.all.mu.Unlock()
	return r.ResponseWriter.Write(p)
}

// Unwrap lets an http.ResponseController reach the connection.
func (r recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }
