package gateway

import (
	"errors"
	"net/http"
	"strings"

	"github.com/ipfs/boxo/gateway/assets"

	"github.com/p2pnode/p2pnode/internal/base/recycle"
)

// streamError is the header in which boxo reports a stream that failed when its
// status was already sent.
const streamError = "X-Stream-Error"

// saidMax is the most of boxo's own words in bytes that are kept.
const saidMax = 8 << 10

// faults begin the 500s of boxo that are the content's fault: its first bytes
// cannot be read, or it claims a size that no file has. What remains is a
// _redirects file that cannot be parsed, for which 500 is the specified answer.
var faults = [...]string{"cannot detect content-type", "negative content size"}

// outcome is what boxo has done with a request.
type outcome int

const (
	sent    outcome = iota // the answer, or as much as there was
	failed                 // nothing is sent: status and said tell why
	listed                 // nothing is sent: the answer is a listing
	isolate                // nothing is sent: a web page needs an origin of its own
	moved                  // nothing is sent: the answer is a redirect, whose query needs repair
)

// response watches what boxo writes: every byte is progress, and what is no content it does not
// send, for this package says that better.
type response struct {
	*client
	fetch   *fetch
	buffers *recycle.Pool
	inPlace bool   // web pages are not to be answered here
	pages   string // the hash of this package's pages, which boxo's ETags of listings get

	status  int
	outcome outcome
	said    strings.Builder
	written int64 // bytes of the body
}

// WriteHeader sends the status, or sees what is to be said instead.
func (w *response) WriteHeader(status int) {
	switch {
	case w.status != 0:
		return
	case status < http.StatusOK:
		w.ResponseWriter.WriteHeader(status)
		return
	}
	h := w.Header()
	if status == http.StatusPartialContent && h.Get("Content-Length") == "0" {
		// An empty file has no last n bytes, so the range is not one: the whole
		// file is as good an answer, and has a header that can be written.
		status = http.StatusOK
		h.Del("Content-Range")
	}
	w.status = status
	w.limitCaching()
	own := w.retag()
	switch {
	case h.Get(streamError) != "":
		w.status, w.outcome = http.StatusBadGateway, failed
		w.said.WriteString(h.Get(streamError))
	case status >= http.StatusBadRequest && !isHTML(h.Get("Content-Type")): // a site's own page for what is missing is HTML
		w.outcome = failed
	case status >= http.StatusMultipleChoices && h.Get("Location") != "":
		w.outcome = moved
	case status == http.StatusOK && own == listingTag:
		w.outcome = listed
	case status < http.StatusMultipleChoices && w.inPlace && own == "" && isHTML(h.Get("Content-Type")):
		w.outcome = isolate
	default:
		w.promise(false)
		w.ResponseWriter.WriteHeader(status)
	}
}

// limitCaching keeps an answer under a name from outliving the name's TTL. boxo lets a listing be stale for a month,
// declares a site's error page immutable, and leaves redirects to the browser, which keeps a 301 for ever.
func (w *response) limitCaching() {
	// The page of a DAG node is specified without Cache-Control, and has no date from which to guess a lifetime.
	if len(w.fetch.names()) == 0 || strings.HasPrefix(w.Header().Get("Etag"), dataTag) {
		return
	}
	control, _, _ := strings.Cut(w.Header().Get("Cache-Control"), ", stale-while-revalidate")
	if control == "" || strings.Contains(control, "immutable") {
		control = "no-cache"
	}
	w.Header().Set("Cache-Control", control)
}

// isHTML tells whether a Content-Type is that of a web page.
func isHTML(contentType string) bool {
	kind, _, _ := strings.Cut(contentType, ";")
	return kind == "text/html" || kind == "application/xhtml+xml"
}

// The ETags of pages that boxo makes begin with these.
const (
	listingTag = `"DirIndex-`
	dataTag    = `"DagIndex-`
)

// retag tells whether boxo has made the page. A listing gets an ETag that changes with this
// package's pages, and not with boxo's.
func (w *response) retag() (kind string) {
	tag := w.Header().Get("Etag")
	switch {
	case strings.HasPrefix(tag, listingTag):
		w.Header().Set("Etag", strings.Replace(tag, assets.AssetHash, w.pages, 1))
		return listingTag
	case strings.HasPrefix(tag, dataTag):
		return dataTag
	}
	return ""
}

func (w *response) Write(p []byte) (int, error) {
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	if w.outcome != sent {
		if w.outcome == failed {
			w.said.Write(p[:min(len(p), saidMax-min(w.said.Len(), saidMax))])
		}
		return len(p), nil
	}
	w.fetch.timer.Stop() // from here the client is waited for
	n, err := w.client.Write(p)
	w.fetch.timer.Reset(w.fetch.timeout)
	w.written += int64(n)
	return n, err
}

// Flush sends what is buffered.
func (w *response) Flush() {
	if w.status != 0 && w.outcome == sent {
		w.client.Flush()
	}
}

// reason is the status of an answer that failed, and why.
func (w *response) reason() (status int, message string) {
	said := strings.TrimSpace(w.said.String())
	err := w.fetch.failure()
	if w.status < http.StatusInternalServerError || err == nil {
		for _, fault := range faults {
			if w.status == http.StatusInternalServerError && strings.HasPrefix(said, fault) {
				return http.StatusBadGateway, said
			}
		}
		return w.status, said
	}
	return blamed(err), err.Error()
}

// blamed is the status for a request that failed by err.
func blamed(err error) int {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.status
	}
	switch {
	case errors.Is(err, errBusy):
		return http.StatusServiceUnavailable
	case refused(err):
		return http.StatusBadGateway
	}
	return http.StatusGatewayTimeout
}

// incomplete tells whether the client has been sent a status that promised more
// than was then sent. It holds for streams; where a Content-Length was sent,
// net/http notices by itself.
func (w *response) incomplete() bool {
	return w.status != 0 && w.outcome == sent && w.Header().Get(streamError) != ""
}
