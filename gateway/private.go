package gateway

import (
	"context"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Root is the content of a private handler.
type Root struct {
	Path unixfs.Path
	// FileName is the name of a file, from which its type follows. It is empty for a folder.
	FileName string
}

// NewPrivate returns a handler that serves one root at "/", and nothing but what lies below it. A file is also served
// at its name. The getters are those of [New], and may have private blocks, so the caller must admit only the clients
// that know a secret. It may put the secret in front of the path, and strip it: all links and redirects are relative.
//
// Answers have no CORS header, and no cache may store them. A web page runs in a sandbox, whose origin matches no
// other and sends no Referer. The options for hosts, names and routing do not apply.
func NewPrivate(root Root, source func(ctx context.Context) block.Getter, local block.Getter, o Options) (http.Handler, error) {
	h, err := newHandler(source, local, o)
	if err != nil {
		return nil, err
	}
	h.top = path.Join("/ipfs", root.Path.Root.String(), path.Join(root.Path.Segments...))
	return &private{handler: h, fileName: root.FileName}, nil
}

// private admits the requests for one root.
type private struct {
	handler  *handler
	fileName string
}

func (p *private) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := p.handler
	extend(w, h.options.PauseMax)
	w = &privateWriter{ResponseWriter: w, path: r.URL.Path}

	inner := p.translate(r)
	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		h.fail(w, inner, trouble{status: http.StatusMethodNotAllowed, message: "read only: " + r.Method + " is not allowed"})
	case !loopback(r.Host): // a page that has learnt the address could make it its own origin by DNS rebinding
		http.Error(w, "a private address works only under 127.0.0.1 or localhost", http.StatusForbidden)
	case !isPlainPath(r.URL):
		http.Error(w, "the path leads out of its folder, or has too many segments", http.StatusBadRequest)
	default:
		h.deliver(w, inner, origin{shared: true, content: true})
	}
}

// translate returns r as a request for a content path. It keeps nothing that may hold the caller's secret, so neither
// an answer nor the log can.
func (p *private) translate(r *http.Request) *http.Request {
	at := &url.URL{Path: p.handler.top + r.URL.Path, RawQuery: r.URL.RawQuery}
	if p.fileName != "" && (r.URL.Path == "/" || r.URL.Path == "/"+p.fileName) {
		at.Path = p.handler.top
		if !r.URL.Query().Has("filename") {
			at.RawQuery = strings.TrimPrefix(at.RawQuery+"&filename="+strings.ReplaceAll(url.QueryEscape(p.fileName), "+", "%20"), "&")
		}
	}

	r = r.Clone(r.Context())
	r.URL, r.RequestURI = at, at.RequestURI()
	r.Header.Del("Referer")
	r.Header.Del("X-Forwarded-Host")
	return r
}

// isPlainPath reports whether a path has the same segments for a browser as for boxo, which decodes and cleans it.
func isPlainPath(u *url.URL) bool {
	isClean := u.Path == "/" || path.Clean(u.Path) == strings.TrimSuffix(u.Path, "/")
	segments := strings.Count(u.Path, "/")
	return isClean && path.IsAbs(u.Path) && segments == strings.Count(u.EscapedPath(), "/") && segments <= segmentsMax
}

// isPrivate reports whether the handler serves one private root.
func (h *handler) isPrivate() bool { return h.top != "" }

// relink makes a private listing link only to its own root. at is the folder's content path.
func (h *handler) relink(page *listing, at string) {
	below := strings.FieldsFunc(strings.TrimPrefix(at, h.top), func(c rune) bool { return c == '/' })
	page.Way, page.Up, page.Relative = nil, "", true
	for i, name := range below {
		page.Way = append(page.Way, step{name, "./" + strings.Repeat("../", len(below)-1-i)})
		page.Up = "../"
	}

	for _, g := range page.Groups {
		for i, e := range g.Entries {
			href := url.PathEscape(e.Name)
			if strings.Contains(href, ":") || strings.HasPrefix(href, "http") { // a browser or fsspec would take it for a URL
				href = "./" + href
			}
			if e.Folder {
				href += "/"
			}
			g.Entries[i].Href, g.Entries[i].Hash = href, ""
		}
	}
}

// privateWriter gives every answer of a private handler its headers, whichever layer has made it.
type privateWriter struct {
	http.ResponseWriter
	path   string // as requested, below the root
	sealed bool
}

func (w *privateWriter) WriteHeader(status int) {
	w.seal()
	w.ResponseWriter.WriteHeader(status)
}

func (w *privateWriter) Write(p []byte) (int, error) {
	w.seal()
	return w.ResponseWriter.Write(p)
}

// Flush implements http.Flusher.
func (w *privateWriter) Flush() {
	w.seal()
	_ = http.NewResponseController(w.ResponseWriter).Flush() // the next write reports a lost client
}

// Unwrap is for http.ResponseController.
func (w *privateWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *privateWriter) seal() {
	if w.sealed {
		return
	}
	w.sealed = true

	header := w.Header()
	header.Set("Cache-Control", "private, no-store")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("X-Content-Type-Options", "nosniff")
	if !isPlayed(header.Get("Content-Type")) {
		header.Set("Content-Security-Policy", sandbox)
	}

	// Browser extensions would take these for an invitation to ask a public gateway for the CID.
	for _, name := range []string{"X-Ipfs-Path", "X-Ipfs-Roots", "Ipfs-Uri", "Content-Location"} {
		header.Del(name)
	}

	// On a path, boxo redirects only to add a folder's slash.
	if location := header.Get("Location"); location != "" {
		to := "./" + url.PathEscape(path.Base(w.path)) + "/"
		if _, query, ok := strings.Cut(location, "?"); ok {
			to += "?" + query
		}
		header.Set("Location", to)
	}
}

// isPlayed reports whether browsers show a type in a viewer of their own, which runs no script of the content. In a
// sandbox, that viewer could not load the file.
func isPlayed(contentType string) bool {
	kind, _, _ := strings.Cut(contentType, ";")
	isMedia := strings.HasPrefix(kind, "video/") || strings.HasPrefix(kind, "audio/")
	return kind == "application/pdf" || (isMedia && !strings.HasSuffix(kind, "+xml"))
}
