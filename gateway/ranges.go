package gateway

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/content/webfile"
)

// narrow returns a request with at most one range and no If-Range, following RFC 9110, section 14. boxo knows no unit
// but bytes, fails on large numbers, and evaluates If-Range only after it has moved to the offset. A malformed Range is
// left to boxo, which refuses it with 400.
func (h *handler) narrow(r *http.Request, from origin) *http.Request {
	if r.Header["Range"] == nil && r.Header["If-Range"] == nil {
		return r
	}

	r = r.WithContext(r.Context())
	r.Header = r.Header.Clone()
	condition := r.Header.Get("If-Range")
	r.Header.Del("If-Range")
	ranges, ok := webfile.ParseRanges(r)
	if ok && len(ranges) == 0 {
		r.Header.Del("Range")
		return r
	}

	// If-Range needs the content's ETag or date, and the choice among several ranges needs its size.
	if condition != "" || len(ranges) > 1 {
		whole := h.whole(r, from)
		if condition != "" && !same(condition, whole) {
			r.Header.Del("Range")
			return r
		}
		size, _ := strconv.ParseInt(whole.Get("Content-Length"), 10, 64) // no range fits an unknown size
		if part, found := webfile.Choose(ranges, size); found {
			ranges = []webfile.Range{part}
		}
	}

	if ok {
		r.Header.Set("Range", "bytes="+ranges[0].String())
	}
	return r
}

// same reports whether an If-Range condition matches the response headers, by strong ETag or by date.
func same(condition string, headers http.Header) bool {
	if strings.HasPrefix(condition, `"`) {
		return condition == headers.Get("Etag")
	}
	asked, err := http.ParseTime(condition)
	modified, notModified := http.ParseTime(headers.Get("Last-Modified"))
	return err == nil && notModified == nil && asked.Truncate(time.Second).Equal(modified)
}

// whole returns the headers of a HEAD for r without its conditions and ranges. They are empty unless that succeeds.
func (h *handler) whole(r *http.Request, from origin) http.Header {
	ask := r.Clone(r.Context())
	ask.Method = http.MethodHead
	for _, name := range []string{"Range", "If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since"} {
		ask.Header.Del(name)
	}
	f, ctx := h.newFetch(ask)
	defer f.end()
	seen := &headers{header: http.Header{}}
	h.boxo(from).ServeHTTP(seen, h.forBoxo(ask.WithContext(ctx)))
	if seen.status > http.StatusOK {
		return http.Header{}
	}
	return seen.header
}

// headers is a http.ResponseWriter that keeps status and headers.
type headers struct {
	header http.Header
	status int
}

func (h *headers) Header() http.Header         { return h.header }
func (h *headers) Write(p []byte) (int, error) { return len(p), nil }
func (h *headers) WriteHeader(status int) {
	if h.status == 0 {
		h.status = status
	}
}
