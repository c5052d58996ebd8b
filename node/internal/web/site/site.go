// Package site answers the HTTP requests of web links, on their sender and on a host alike.
//
//	/s/KEY/           a page without scripts
//	/s/KEY/d/PATH     the page of a subfolder or file
//	/s/KEY/f/PATH     a file; a single one has its name as PATH, or none
//	/s/KEY/zip/PATH   a folder as a zip archive
//	/s/KEY/v/PATH     an image, audio, video or text, to be shown in place
//	/s/KEY/t/PATH     the thumbnail of a photo
//
// Read site.go first, which routes a request to page.go, download.go or thumbnails.go. The address of a download may
// name its bytes with "?version=" (version.go).
//
// Invariant: a request reaches only paths below the root of a valid key, never a CID. Nothing here logs or traces, and
// no answer quotes an error, which could name a path of this machine.
package site

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/internal/content/denylist"
	"github.com/p2pnode/p2pnode/internal/content/webpage"
	"github.com/p2pnode/p2pnode/node/internal/web/zipfile"
	"github.com/p2pnode/p2pnode/unixfs"
)

// defaultName is that of content without one.
const defaultName = "download"

// A refusal is an error that a visitor may read.
type refusal struct {
	status int
	Title  string
	Advice string
}

func (r *refusal) Error() string { return r.Title }

// Errors of links.
var (
	// ErrGone is the one answer for unknown, expired and withdrawn keys.
	ErrGone = &refusal{http.StatusNotFound, "This link does not work",
		"It is incomplete, has expired or was withdrawn, or its sender is offline. Ask the sender."}
	// ErrAway means that the link may work again. A browser then keeps its partial download.
	ErrAway = &refusal{http.StatusServiceUnavailable, "The content is not available now",
		"The sender is offline, or has changed or moved the file. Try again later."}

	errMethod   = &refusal{http.StatusMethodNotAllowed, "This link is only for downloads", "Use GET or HEAD."}
	errNoEntry  = &refusal{http.StatusNotFound, "No such file or folder", "Open the link that you were sent."}
	errDenied   = &refusal{http.StatusGone, "This content is blocked", "A denylist of the server refuses it."}
	errBusy     = &refusal{http.StatusTooManyRequests, "Too many requests", "Try again in a moment."}
	errTooLarge = &refusal{http.StatusUnprocessableEntity, "This folder is too large for one archive", "Download its subfolders."}
	errChanged  = &refusal{http.StatusPreconditionFailed, "The content may have changed", "Reload its page, and start the download anew."}
	errSymlink  = &refusal{http.StatusNotFound, "This symlink leads to nothing that was shared", "Ask the sender for the file itself."}
	errBadRange = &refusal{http.StatusBadRequest, "The range is malformed", "Correct the Range header."}
	errPastEnd  = &refusal{http.StatusRequestedRangeNotSatisfiable, "The range begins after the end", "The download may be complete."}
)

// A Link is the share that a key opens.
type Link struct {
	Quota   *Quota
	Visits  *Visits
	Expires time.Time // zero: never
	Date    time.Time // when it was first made; zero if that is not known
	Live    bool      // its root changes
	// Open returns the newest version, for as long as ctx lasts.
	Open func(ctx context.Context) (Content, error)
}

// Options configure a handler.
type Options struct {
	// Find returns the link of a lower-case key, or ErrGone or ErrAway. It is called before every write, so it must be quick.
	Find func(key string) (Link, error)
	// Origin is the scheme and host at which visitors arrive. Default: http, and the host of each request.
	Origin string
	// Bandwidth limits all answers together. Default: no limit.
	Bandwidth *rate.Limiter
	// Sent counts the bytes of all pages, files and thumbnails. It is required.
	Sent *atomic.Int64
}

type handler struct {
	Options
	pages      webpage.Pages
	all        *Quota
	checksums  checksums
	thumbnails thumbnails
}

// NewBandwidth returns a limiter whose tokens are bytes. 0 is unlimited.
func NewBandwidth(bytesPerSec int64) *rate.Limiter {
	return rate.NewLimiter(cmp.Or(rate.Limit(bytesPerSec), rate.Inf), writeSize)
}

// New returns the handler of some links.
func New(o Options) http.Handler {
	if o.Bandwidth == nil {
		o.Bandwidth = NewBandwidth(0)
	}
	return &handler{Options: o, pages: webpage.New(pageText), all: newQuota(linksAtFullUse)}
}

// Path returns the path of a key's page.
func Path(key string) string { return "/s/" + key + "/" }

// Neither policy lets a script run. Shared content does not even get the link's origin.
const (
	contentPolicy = "sandbox allow-downloads"
	pagePolicy    = "sandbox allow-downloads allow-same-origin; img-src 'self'; media-src 'self'; frame-src 'self'"
)

func classOf(route string) (_ class, known bool) {
	switch route {
	case "", "d":
		return pageClass, true
	case "f", "zip", "v":
		return downloadClass, true
	}
	return thumbnailClass, route == "t"
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	webpage.Protect(w.Header(), contentPolicy)
	err := h.serve(w, r.WithContext(ctx))
	if err == nil {
		return
	}
	why := explain(err)
	switch why {
	case ErrAway, errBusy:
		w.Header().Set("Retry-After", "5")
	case errMethod:
		w.Header().Set("Allow", "GET, HEAD")
	}
	extendDeadline(w)
	h.pages.Send(w, why.status, "refusal", why)
}

// serve answers a request for /s/KEY/ROUTE/PATH. The package comment lists the routes.
func (h *handler) serve(w http.ResponseWriter, r *http.Request) error {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return errMethod
	}

	var parts [5]string
	copy(parts[:], strings.SplitN(r.URL.Path, "/", len(parts)))
	key, route, path := strings.ToLower(parts[2]), parts[3], strings.TrimSuffix(parts[4], "/") // older QR codes have capitals
	link, err := h.Find(key)
	if err != nil || !strings.EqualFold(parts[1], "s") {
		return cmp.Or[error](err, ErrGone)
	}
	names, err := unixfs.SplitPath(path)
	class, known := classOf(route)
	if err != nil || !known {
		return errNoEntry
	}

	// The request needs a place in the link's own quota, and then in the one that all links share.
	for _, q := range []*Quota{link.Quota, h.all} {
		if err := q.enter(r.Context(), class); err != nil {
			return err
		}
		defer q.leave(class)
	}
	if _, err := h.Find(key); err != nil { // it may have ended during the wait
		return err
	}

	// The name of a single shared file stands for the root itself.
	c, err := link.Open(r.Context())
	if err != nil {
		return err
	}
	c.Date = link.Date
	lone, err := c.isLoneFile(r.Context(), path)
	if err != nil {
		return err
	}
	if lone {
		path, names = "", nil
	}
	c.Name, c.Path.Segments = cmp.Or(path[strings.LastIndex(path, "/")+1:], c.Name, defaultName), names

	// Each write waits for bandwidth and checks the key again, so the end of a link also stops its running downloads.
	w = &paced{w, h.Sent, func(size int) error {
		if err := h.Bandwidth.WaitN(r.Context(), size); err != nil {
			return err
		}
		_, err := h.Find(key)
		return err
	}}

	switch class {
	case pageClass:
		return h.servePage(w, r, key, link, c)
	case thumbnailClass:
		return h.serveThumbnail(w, r, key, c)
	}

	t, err := c.resolve(r.Context())
	if err != nil {
		return err
	}
	if route == "f" && len(names) > 0 && t.end().Type == unixfs.TypeDir && webpage.FromBrowser(r) { // see looksLikeFile
		return h.servePage(w, r, key, link, c)
	}
	c.Path = t.path()
	inline := route == "v" && t.end().Type == unixfs.TypeFile && inlineType(c.Name) != ""
	return c.download(w, r, t.end(), delivery{
		live:      link.Live,
		inline:    inline,
		readAhead: h.all.readAhead(),
		sums:      linkChecksums{&h.checksums, key},
		visits:    link.Visits,
	})
}

func explain(err error) *refusal {
	why := ErrAway
	switch {
	case errors.As(err, &why):
	case errors.Is(err, denylist.ErrDenied):
		return errDenied
	case errors.Is(err, zipfile.ErrTooLarge):
		return errTooLarge
	}
	return why
}
