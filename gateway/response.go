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

// saidMax is how many bytes of boxo's error message are kept.
const saidMax = 8 << 10

// faults lists the prefixes of those 500s of boxo that are the content's fault: its first bytes cannot be read, or it
// declares an impossible size. The remaining 500 is for a _redirects file that cannot be parsed, as specified.
var faults = [...]string{"cannot detect content-type", "negative content size"}

// outcome classifies boxo's response to a request.
type outcome int

const (
	sent    outcome = iota // the response went to the client, perhaps only in part
	failed                 // nothing is sent: an error, which status and said describe
	listed                 // nothing is sent: the answer is a listing
	isolate                // nothing is sent: a web page needs an origin of its own
	moved                  // nothing is sent: the answer is a redirect, whose query needs repair
)

// response intercepts boxo's output. It passes content on to the client, and counts each write as progress. It holds
// back errors, redirects and listings, which handler.serve writes in a better form.
type response struct {
	*client
	fetch   *fetch
	buffers *recycle.Pool
	inPlace bool   // web pages must be redirected to an origin of their own
	pages   string // the hash of this package's pages, which replaces boxo's in the ETags of listings

	provisional bool // the type is a stand-in, which no cache may keep

	status  int
	outcome outcome
	said    strings.Builder
	written int64 // bytes of the body
}

// WriteHeader decides the outcome from the status and the headers. It sends them only if the outcome is sent.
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
		// A suffix range of an empty file has no valid Content-Range. The whole file is an equivalent answer.
		status = http.StatusOK
		h.Del("Content-Range")
	}
	w.status = status
	w.limitCaching()
	if w.provisional {
		h.Set("Cache-Control", "no-store")
	}
	own := w.retag() // "" unless boxo has generated the page

	switch {
	case h.Get(streamError) != "":
		w.status, w.outcome = http.StatusBadGateway, failed
		w.said.WriteString(h.Get(streamError))
	case status >= http.StatusBadRequest && !isHTML(h.Get("Content-Type")): // an error in HTML is a site's own page
		w.outcome = failed
	case status >= http.StatusMultipleChoices && h.Get("Location") != "":
		w.outcome = moved
	case status == http.StatusOK && own == listingTag:
		w.outcome = listed
	case status < http.StatusMultipleChoices && w.inPlace && own == "" && isHTML(h.Get("Content-Type")):
		w.outcome = isolate
	default:
		w.promise(false)
		w.client.WriteHeader(status)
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

// isHTML reports whether a Content-Type is that of a web page.
func isHTML(contentType string) bool {
	kind, _, _ := strings.Cut(contentType, ";")
	return kind == "text/html" || kind == "application/xhtml+xml"
}

// The ETags of pages that boxo makes begin with these.
const (
	listingTag = `"DirIndex-`
	dataTag    = `"DagIndex-`
)

// retag returns listingTag or dataTag if boxo has generated the page, and otherwise "". It makes a listing's ETag
// depend on this package's pages instead of boxo's.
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
	if w.fetch.head { // net/http would announce the length of a TAR's stand-in
		return len(p), nil
	}

	w.fetch.timer.Stop() // waiting for the client does not count against RetrievalTimeout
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

// reason returns the status and the message of a failed response. For a 5xx, the request's recorded failure takes
// precedence over boxo's message.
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

// blamed returns the status for a request that has failed with err.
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

// incomplete reports whether a stream has failed after its status was sent. For a response with a Content-Length,
// net/http notices that by itself.
func (w *response) incomplete() bool {
	return w.status != 0 && w.outcome == sent && w.Header().Get(streamError) != ""
}
