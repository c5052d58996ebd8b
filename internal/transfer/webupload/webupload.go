// Package webupload lets browsers send files to a folder.
//
//	GET    /r/KEY/       the page
//	POST   /r/KEY/       a form with files and a text, from a browser without scripts
//	PUT    /r/KEY/PATH   a file, or with an ID a piece of one
//	DELETE /r/KEY/PATH   cancels the upload with that ID
//
// A [Receiver] answers each request with a status and a sentence. A [Host] gets the same answer through a tunnel, and
// stores nothing. Both put it into their own page, so a receiver cannot run anything in a host's origin. Read this file
// first, then request.go and receiver.go.
//
// Invariant: no answer tells a sender about other files than its own, or quotes an error of this machine.
package webupload

import (
	"cmp"
	"crypto/sha256"
	_ "embed" // for the page
	"encoding/base64"
	"errors"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/content/webpage"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

const (
	// Prefix begins the path of every link.
	Prefix = "/r/"
	// offsetHeader says how many bytes of a file the receiver has.
	offsetHeader = "Upload-Offset"
	// drainTime is how long a refused body is read on. A browser or proxy loses the answer if the server hangs up while it sends.
	drainTime = 5 * time.Second
)

var (
	//go:embed page.html
	pageText string
	//go:embed page.js
	script string
)

// An answer is all that a visitor learns. As an error it is a refusal.
type answer struct {
	status int
	text   string
	offset int64
}

func (a answer) Error() string { return a.text }

func say(status int, format string, args ...any) answer {
	return answer{status: status, text: fmt.Sprintf(format, args...)}
}

var (
	errGone      = say(http.StatusNotFound, "This link is incomplete or has ended. Ask the receiver for a new one.")
	errAway      = say(http.StatusServiceUnavailable, "The receiver is offline, or this link has ended.")
	errMethod    = say(http.StatusMethodNotAllowed, "This link only takes uploads.")
	errMalformed = say(http.StatusBadRequest, "The upload is malformed.")
	errUnnamed   = say(http.StatusUnprocessableEntity, "The address names no file. For curl -T, end the link with a slash.")
	errEncoded   = say(http.StatusUnsupportedMediaType, "Send the file as it is, without a Content-Encoding.")
	errSkipped   = say(http.StatusRequestEntityTooLarge, "The rest of the form was not read.")
	errMoved     = say(http.StatusServiceUnavailable, "The receiver's folder has just changed. Send the file again.")
	errEmpty     = say(http.StatusBadRequest, "Choose a file or write a text first.")
	errStalled   = say(http.StatusRequestTimeout, "The upload has stalled or was interrupted. Send it again.")
	errFull      = say(http.StatusInsufficientStorage, "The receiver's disk has no room for this file.")
	errDisk      = say(http.StatusInternalServerError, "The receiver cannot save this file.")
)

// explain returns the refusal for an error.
func explain(err error) answer {
	if name, ok := errors.AsType[*extract.NameError](err); ok {
		return say(http.StatusUnprocessableEntity, "Rename %.100q: %s.", name.Path, name.What)
	}
	if errno.Is(err, errno.DiskFull) {
		return errFull
	}
	if errors.Is(err, fs.ErrNotExist) {
		return errMoved
	}
	refusal, _ := errors.AsType[answer](err)
	return cmp.Or(refusal, errDisk)
}

// Path returns the path of a key's page.
func Path(key string) string { return Prefix + key + "/" }

// A request is one to a link.
type request struct {
	*http.Request
	key, path string
	body      *body
}

// newHandler serves the answers of a function: to a person as a page, and to a program as text.
func newHandler(respond func(request) answer) http.Handler {
	pages := webpage.New(pageText)
	sum := sha256.Sum256([]byte(script))
	policy := "script-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'; connect-src 'self'; form-action 'self'"
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn := http.NewResponseController(w)
		_ = conn.EnableFullDuplex() // or net/http reads a refused body before it answers
		key, path, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, Prefix), "/")
		b := newBody(r, conn)
		a := errEncoded
		if coding := r.Header.Get("Content-Encoding"); coding == "" || strings.EqualFold(coding, "identity") {
			a = respond(request{r, strings.ToLower(key), path, b})
		}

		_ = conn.SetWriteDeadline(time.Now().Add(stallMax))
		webpage.Protect(w.Header(), policy)
		w.Header().Set(offsetHeader, fmt.Sprint(a.offset))
		advise(w.Header(), a.status, path)
		if !b.isComplete() {
			w.Header().Set("Connection", "close")
			defer drain(r, conn)
		}

		opensPage := r.Method == http.MethodGet && r.Header.Get("Accept") != "text/plain"
		if opensPage || webpage.FromBrowser(r) {
			pages.Send(w, a.status, "upload", map[string]any{
				"Path":    Path(key),
				"Text":    a.text,
				"Script":  template.JS(script),
				"Refused": a.status >= http.StatusBadRequest,
				"Posted":  r.Method == http.MethodPost,
			})
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("Content-Length", fmt.Sprint(len(a.text)+1))
		w.WriteHeader(a.status)
		fmt.Fprintln(w, a.text)
	})
}

// advise adds the header that names the alternatives to a refused request (RFC 9110, 15.5.6 and 15.5.16).
func advise(h http.Header, status int, path string) {
	switch {
	case status == http.StatusUnsupportedMediaType:
		h.Set("Accept-Encoding", "identity")
	case status == http.StatusMethodNotAllowed && path == "":
		h.Set("Allow", "GET, HEAD, POST")
	case status == http.StatusMethodNotAllowed:
		h.Set("Allow", "PUT, DELETE")
	}
}

// drain ends a request whose body was not read. Its errors mean that the client has left.
func drain(r *http.Request, conn *http.ResponseController) {
	_ = conn.Flush()
	_ = conn.SetReadDeadline(time.Now().Add(drainTime))
	if r.URL.Query().Has("id") {
		return // the sender of a piece asks again, without a body
	}
	_, _ = io.Copy(io.Discard, r.Body)
}
