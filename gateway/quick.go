package gateway

import (
	"context"
	"maps"
	"mime"
	"net/http"
	"path"
	"strconv"
	"strings"

	"github.com/gabriel-vasile/mimetype"
	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/ipfs/go-cid"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/unixfs"
)

// quick is the fast path for the most common request: a plain GET or HEAD of a small local file. It bypasses boxo. It
// either answers exactly as boxo would, header for header, or leaves the request alone; TestQuickIsNotDifferent checks
// that.
type quick struct {
	store  block.Getter
	served prometheus.Counter
	// headers holds the headers of recent files, by content path. A path never changes its content, but it may be
	// denied, withdrawn or collected. So an entry is used only after the request itself has found the file.
	headers *lru.Cache[string, http.Header]
}

const (
	// quickPathSizeMax is the longest path in bytes that is answered quickly.
	quickPathSizeMax = 512
	// quickSegmentsMax is the most path segments, root included.
	quickSegmentsMax = 16

	// quickSizeMax is the largest file in bytes. The file stays in memory while it is sent.
	quickSizeMax = 256 << 10

	// quickHeadersMax is how many files' headers are remembered. Each takes about 1 kB, and at most 4 kB.
	quickHeadersMax = 2048

	immutable = "public, max-age=29030400, immutable"
)

// newQuick shares the response counter that boxo's gateway has registered.
func newQuick(local block.Getter, metrics prometheus.Registerer) (*quick, error) {
	answers := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: "ipfs", Subsystem: "http", Name: "gw_responses_total",
		Help: "Total number of HTTP responses sent by the gateway, labeled by status code.",
	}, []string{"code"})
	if err := metrics.Register(answers); err != nil {
		registered, ok := err.(prometheus.AlreadyRegisteredError)
		if !ok {
			return nil, err
		}
		answers = registered.ExistingCollector.(*prometheus.CounterVec)
	}

	headers, err := lru.New[string, http.Header](quickHeadersMax)
	if err != nil {
		return nil, err
	}
	return &quick{store: local, served: answers.WithLabelValues("200"), headers: headers}, nil
}

// serve answers r, or does nothing and returns false.
func (q *quick) serve(w *client, r *http.Request, from origin) bool {
	if !from.content || !plain(r) {
		return false
	}
	whole := from.prefix + r.URL.Path
	segments, ok := split(whole)
	if !ok {
		return false
	}

	f, ok := q.find(r.Context(), segments)
	if !ok || len(f.data) > quickSizeMax {
		return false
	}

	header, ok := q.headers.Get(whole)
	if !ok {
		whole = strings.Clone(whole) // or the cache would keep the request's whole first line
		header = f.header(whole, segments)
		q.headers.Add(whole, header)
	}
	if from.inPlace && isHTML(header.Get("Content-Type")) { // a web page is redirected to an origin of its own
		return false
	}

	maps.Copy(w.Header(), header)
	w.WriteHeader(http.StatusOK)
	if r.Method != http.MethodHead {
		_, _ = w.Write(f.data) // fails when the client is gone
	}
	q.served.Inc()
	return true
}

// plain reports whether r asks for the whole file, without a condition or a format.
func plain(r *http.Request) bool {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if !reads || r.URL.RawQuery != "" {
		return false
	}
	for _, name := range []string{
		"Range", "If-None-Match", "If-Modified-Since", "If-Match", "If-Unmodified-Since", "If-Range", "Service-Worker",
	} {
		if r.Header[name] != nil {
			return false
		}
	}
	return !acceptsFormat(r) && !onlyIfCached(r)
}

// split cuts "/ipfs/CID/a/b" into CID, a and b. It accepts only paths that need no cleaning, and no escaping in a
// header or a URI.
func split(whole string) ([]string, bool) {
	rest, ok := strings.CutPrefix(whole, "/ipfs/")
	if !ok || len(whole) > quickPathSizeMax {
		return nil, false
	}
	for i := range len(rest) {
		c := rest[i]
		isLetter := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')
		if !isLetter && !isDigit(c) && !strings.ContainsRune("-._~/", rune(c)) {
			return nil, false
		}
	}
	segments := strings.Split(rest, "/")
	if len(segments) > quickSegmentsMax {
		return nil, false
	}
	for _, s := range segments {
		if s == "" || s == "." || s == ".." {
			return nil, false
		}
	}
	return segments, true
}

// file is a file of one block, with the CIDs along its path.
type file struct {
	roots []cid.Cid // of every segment, the file's last
	data  []byte
}

// find resolves segments to a file of one block, using only local blocks.
func (q *quick) find(ctx context.Context, segments []string) (f file, ok bool) {
	root, err := cid.Decode(segments[0])
	if err != nil {
		return file{}, false
	}
	f.roots, ok = followStored(ctx, q.store, unixfs.Path{Root: root, Segments: segments[1:]})
	if !ok {
		return file{}, false
	}

	c := f.roots[len(f.roots)-1]
	if c.Type() != cid.Raw && c.Type() != cid.DagProtobuf {
		return file{}, false
	}
	b, err := q.store.Get(ctx, c)
	if err != nil {
		return file{}, false
	}
	f.data = b.RawData()
	if c.Type() == cid.DagProtobuf {
		f.data, ok = fileData(b)
	}
	return f, ok
}

// header returns the headers that depend on the file and its path alone.
func (f file) header(whole string, segments []string) http.Header {
	root, last := f.roots[0], f.roots[len(f.roots)-1].String()
	var roots strings.Builder
	for _, c := range f.roots[:len(f.roots)-1] {
		roots.WriteString(c.String())
		roots.WriteByte(',')
	}
	roots.WriteString(last)
	rest := whole[len("/ipfs/")+len(segments[0]):]

	return http.Header{
		"X-Ipfs-Path":    {whole},
		"X-Ipfs-Roots":   {roots.String()},
		"Ipfs-Uri":       {"ipfs://" + cid.NewCidV1(root.Type(), root.Hash()).String() + rest},
		"Etag":           {`"` + last + `"`},
		"Cache-Control":  {immutable},
		"Accept-Ranges":  {"bytes"},
		"Content-Length": {strconv.Itoa(len(f.data))},
		"Content-Type":   {contentType(segments, f.data)},
	}
}

// contentType detects the type from the name's extension, or else from the first bytes. HTML gets no charset, so that
// the browser detects it.
func contentType(segments []string, data []byte) string {
	var t string
	if len(segments) > 1 { // a CID is not a file name
		t = mime.TypeByExtension(path.Ext(segments[len(segments)-1]))
	}
	if t == "" {
		t = mimetype.Detect(data).String()
	}
	if strings.HasPrefix(t, "text/html;") {
		return "text/html"
	}
	return t
}
