// Package gateway is a read-only IPFS HTTP gateway.
//
// Create the handler with [New], and serve it with [Listen], [WrapListener] and [Server]. Blocks come from a
// block.Getter. No request changes state. Give the gateway its own port, so that content never shares an origin with a
// control API.
//
// It serves files and directories by path and by subdomain, verifiable blocks and CARs, IPNS records and DNSLink sites.
// All of that is public. [NewPrivate] serves one private root to clients that its caller has admitted.
//
// Invariant: a response that looks complete is complete. A block that is unavailable before the first byte causes a
// 504 that names the phase of the search; after the first byte, the connection is aborted.
//
// The HTTP semantics are those of boxo's gateway, tested with the public conformance suite. This package adds
// protection from DNS rebinding and forged requests (hosts.go, origin.go), time and block limits per request
// (fetch.go), bounded read-ahead (files.go), few and large writes (body.go, socket.go), slow and paused clients
// (client.go, pause.go), RFC 9110 ranges (ranges.go, filetype.go), rules for caches (caches.go), denylists
// and restricted modes (screen.go), CARs of any DAG (car.go), HTML pages (pages.go, listing.go), and a fast path for the
// most common request (quick.go).
//
// Sources: https://specs.ipfs.tech/http-gateways/ (path, subdomain, trustless, DNSLink, web-_redirects-file),
// IPIP-402, 412, 523, 524, 548; RFC 9110.
package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/ipfs/boxo/gateway"
	"github.com/ipfs/boxo/gateway/assets"
	boxopath "github.com/ipfs/boxo/path"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/memsize"
)

// Limits that no option changes.
const (
	// traversalDepthMax limits boxo's traversals, in IPLD path segments. A level of
	// dag-pb takes three, so it allows some 85 levels; files of terabytes need four.
	traversalDepthMax = 256
	// segmentsMax is the most segments of a path: each is resolved from the root.
	segmentsMax = 128
	// listingSizeMax is the number of bytes of directory blocks from which one
	// HTML listing, which is built in memory, may be made: some 300,000 entries.
	listingSizeMax = 16 << 20
	// listingsSizeMax is the same limit for all concurrent listings.
	listingsSizeMax = 4 * listingSizeMax
	// retryAfterSeconds is the Retry-After for a request that exceeds ConcurrencyMax or listingsSizeMax.
	retryAfterSeconds = "1"
	// searchAfterSeconds is the Retry-After for content that no peer has sent.
	searchAfterSeconds = "60"
	// sandbox is the policy for content on an origin that it shares with other
	// content: scripts run, but in an opaque origin without storage or cookies.
	sandbox = "sandbox allow-downloads allow-forms allow-modals allow-popups allow-scripts"
)

// New returns the gateway's handler.
//
// source is called once for each request that needs a session, which may use the network and lives until ctx ends.
// local never uses the network, and alone answers only-if-cached requests. Every client, and every web page, can read
// what they return, so a node passes its public view. They may have these methods:
//
//	Phase() string                      // session: the wait to report on a timeout
//	Stream(root cid.Cid, whole bool)    // session: receives the file being read
//	Hold(root cid.Cid) (release func()) // local: holds a DAG until the client pauses, at most for 2 s
func New(source func(ctx context.Context) block.Getter, local block.Getter, o Options) (http.Handler, error) {
	h, err := newHandler(source, local, o)
	if err != nil {
		return nil, err
	}
	return gateway.NewHeaders(nil).WithDeprecatedXIpfsPath().ApplyCors().Wrap(h), nil
}

func newHandler(source func(ctx context.Context) block.Getter, local block.Getter, o Options) (*handler, error) {
	o = o.withDefaults()
	hosts, err := newHosts(o)
	if err != nil {
		return nil, err
	}

	if o.NoFetch || o.Serves != nil {
		source = nil
	}
	screened := &screen{local: local, lists: o.Denylist, serves: o.Serves, lender: o.Lend}
	b, err := newBackend(source, screened, o)
	if err != nil {
		return nil, fmt.Errorf("make gateway: %w", err)
	}
	pages, err := newPages()
	if err != nil {
		return nil, fmt.Errorf("make gateway: %w", err)
	}

	// boxo's own setting for single hosts misses a Host with a port, so each mode has its handlers. They register the
	// metrics that quick shares.
	full, trustless := newRoutes(b, hosts, o, true), newRoutes(b, hosts, o, false)
	q, err := newQuick(screened, o.Metrics)
	if err != nil {
		return nil, fmt.Errorf("make gateway: register metrics: %w", err)
	}

	return &handler{
		options:   o,
		hosts:     hosts,
		quick:     q,
		pages:     pages,
		backend:   b,
		local:     screened,
		full:      full,
		trustless: trustless,
		slots:     make(chan struct{}, o.ConcurrencyMax),
		paused:    semaphore.NewWeighted(memsize.Fit(pausedSizeMax)),
	}, nil
}

// routes are boxo's handlers for the kinds of origins.
type routes struct {
	paths  http.Handler // ignores the Host
	names  http.Handler // looks at the Host first
	rooted http.Handler // the same for sites and subdomains, which serve one root
}

// newRoutes returns handlers that serve verifiable responses, and if deserialized is true, all others too.
func newRoutes(b *backend, hosts *hosts, o Options, deserialized bool) routes {
	c := gateway.Config{
		DeserializedResponses: deserialized,
		DeprecatedXIpfsPath:   true,
		DisableHTMLErrors:     true, // fail writes them
		NoDNSLink:             len(o.Sites) == 0,
		PublicGateways:        hosts.gateways(deserialized),
		MaxRequestDuration:    requestDurationMax,
		MetricsRegistry:       o.Metrics,
	}
	paths := gateway.NewHandler(c, b)
	return routes{
		paths:  paths,
		names:  gateway.NewHostnameHandler(c, b, paths),
		rooted: gateway.NewHostnameHandler(c, b, belowRoot(paths)),
	}
}

// handler admits requests and enforces their limits. It is not behind an http.ServeMux, whose cleaning of paths would
// change those of content.
type handler struct {
	options   Options
	hosts     *hosts
	quick     *quick
	pages     *pages
	backend   *backend
	local     block.Getter
	full      routes
	trustless routes
	slots     chan struct{}
	paused    *semaphore.Weighted // bytes of memory
	listed    atomic.Int64        // bytes of directory blocks of the listings in progress
	top       string              // the content path of a private handler's root; "" in a public one
}

// ServeHTTP first answers or refuses the requests that need no content, so that these take no slot. Any other request
// gets a slot, and goes to the fast path or to boxo.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	extend(w, h.options.PauseMax)
	header := w.Header()
	header.Set("X-Content-Type-Options", "nosniff")

	from, ok := h.hosts.admit(r)
	vary(header, "Accept") // it chooses the format, also of an error
	if r.Header.Get("X-Forwarded-Host") != "" {
		vary(header, "X-Forwarded-Host")
	}
	if !ok {
		h.fail(w, r, trouble{status: http.StatusForbidden, message: "this gateway does not serve the requested host", host: askedHost(r)})
		return
	}
	from.trustless = h.options.Trustless || h.hosts.isTrustless(askedHost(r))

	// The routing API has methods and paths of its own, so it comes before their checks.
	if h.options.Routing != nil && from.shared && strings.HasPrefix(r.URL.Path, "/routing/v1/") {
		h.options.Routing.ServeHTTP(w, r)
		return
	}

	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodOptions:
	case http.MethodConnect:
		tunnel(w, r)
		return
	default:
		header.Set("Allow", "GET, HEAD, OPTIONS")
		h.fail(w, r, trouble{status: http.StatusMethodNotAllowed, message: "read only: " + r.Method + " is not allowed"})
		return
	}

	if strings.Count(r.URL.Path, "/") > segmentsMax {
		h.fail(w, r, trouble{status: http.StatusRequestURITooLong, message: "the path has too many segments"})
		return
	}
	if reason := h.escapes(r, from); reason != "" {
		h.fail(w, r, trouble{status: http.StatusBadRequest, message: reason})
		return
	}

	if from.shared {
		header.Set("Content-Security-Policy", sandbox)
	}

	if !h.open(w, r, from) {
		h.deliver(w, r, from)
	}
}

// deliver answers a request for content.
func (h *handler) deliver(w http.ResponseWriter, r *http.Request, from origin) {
	if err := h.backend.screen.checkRequest(r, from); err != nil {
		h.fail(w, r, trouble{status: http.StatusGone, message: err.Error()})
		return
	}

	c, ok := h.enter(w, r)
	if !ok {
		h.fail(w, r, trouble{status: http.StatusTooManyRequests, message: "too many requests at once: try again"})
		return
	}
	defer c.leave()
	if from.trustless || !h.quick.serve(c, r, from) {
		h.serve(c, r, from)
	}
}

// boxo returns boxo's handler for requests to an origin.
func (h *handler) boxo(from origin) http.Handler {
	mode := h.full
	if from.trustless {
		mode = h.trustless
	}

	switch {
	case from.inPlace, h.isPrivate():
		return mode.paths
	case from.shared:
		return mode.names
	}
	return mode.rooted
}

// serve answers an admitted request within its limits. boxo writes to a response, which passes content on to the client
// but holds back errors, redirects and listings. serve then writes those itself.
func (h *handler) serve(c *client, r *http.Request, from origin) {
	before := c.Header().Clone() // for a second attempt
	ask := h.narrow(r, from)
	f, ctx := h.newFetch(ask)
	defer f.end()
	ctx = h.backend.WrapContextForRequest(ctx) // one session for all that is read
	c.readsBy(f)

	out := &response{client: c, fetch: f, inPlace: from.inPlace, pages: h.pages.hash, buffers: &h.backend.buffers}
	f.out = out
	h.boxo(from).ServeHTTP(out, h.forBoxo(ask.WithContext(ctx)))
	if out.status == 0 { // boxo wrote nothing, as for a HEAD, so WriteHeader has not adjusted the headers
		out.retag()
		out.limitCaching()
		c.WriteHeader(http.StatusOK)
	}

	if out.incomplete() {
		h.options.Logger.Info("gateway response aborted", "path", r.URL.Path, "cause", f.failure())
		out.Flush() // so that the client sees a response that breaks off, rather than none
		panic(http.ErrAbortHandler)
	}

	switch out.outcome {
	case sent:
		c.promise(true)
	case moved:
		location := c.Header().Get("Location")
		if !strings.HasPrefix(location, "/") {
			vary(c.Header(), "X-Forwarded-Proto") // it chooses the scheme of a subdomain
		}
		c.Header().Set("Location", keepQuery(location, r.URL.RawQuery))
		c.WriteHeader(out.status)
	case listed:
		h.list(out, r.WithContext(ctx), r.URL.Path)
	case failed:
		if !from.inPlace || from.trustless || out.status != http.StatusNotFound || !h.hasRules(ctx, r.URL.Path) {
			h.explain(out, r, from)
			return
		}
		fallthrough // a site's _redirects rules apply only at its own origin
	case isolate:
		// Start again without inPlace, so that boxo redirects to the content's subdomain.
		clear(c.Header())
		maps.Copy(c.Header(), before)
		from.inPlace = false
		h.serve(c, r, from)
	}
}

// hasRules reports whether the root of the content path at has a _redirects file.
func (h *handler) hasRules(ctx context.Context, at string) bool {
	parts := strings.SplitN(at, "/", 4) // "", namespace, root, rest
	if len(parts) < 4 {
		return false
	}
	rules, err := boxopath.NewPath(strings.Join(parts[:3], "/") + "/_redirects")
	if err != nil {
		return false
	}
	fixed, _, _, err := h.backend.ResolveMutable(ctx, rules)
	if err == nil {
		_, err = h.backend.ResolvePath(ctx, fixed)
	}
	return err == nil
}

// forBoxo returns a copy of r that boxo may modify, in the spelling that boxo understands.
func (h *handler) forBoxo(r *http.Request) *http.Request {
	r = r.Clone(r.Context())
	r.URL.RawQuery = boxoQuery(r.URL.RawQuery)
	r.Host = cmp.Or(r.Header.Get("X-Forwarded-Host"), r.Host) // or boxo redirects a forwarded subdomain to itself

	if offersWrongPage(r) {
		r.Header.Del("If-None-Match")
	}
	if onlyIfCached(r) {
		r.Header.Set("Cache-Control", "only-if-cached")
	}
	if tags := r.Header.Get("If-None-Match"); strings.Contains(tags, h.pages.hash) {
		r.Header.Set("If-None-Match", strings.ReplaceAll(tags, h.pages.hash, assets.AssetHash))
	}
	return r
}

// explain writes the error page for a request that boxo has failed. At the root of a shared origin, which has no
// content, it writes the welcome page instead.
func (h *handler) explain(out *response, r *http.Request, from origin) {
	status, message := out.reason()
	unlinked := status == http.StatusBadRequest && strings.HasPrefix(message, noDNSLink)
	host := askedHost(r)
	missingOnSite := status == http.StatusNotFound && h.hosts.sites[host]
	if unlinked || missingOnSite {
		// boxo takes a failed lookup for a missing record. The failure is still cached.
		if _, err := h.backend.GetDNSLinkRecord(r.Context(), host); errors.Is(err, errResolver) {
			h.fail(out.client, r, trouble{status: http.StatusServiceUnavailable, message: err.Error()})
			return
		}
	}

	if from.shared && r.URL.Path == "/" && status < http.StatusInternalServerError {
		out.Header().Del("Etag")
		page := "welcome"
		if from.trustless {
			page = "trustless"
		}
		h.write(out.client, http.StatusOK, page, nil)
		return
	}

	err := out.fetch.failure()
	if err != nil && status >= http.StatusInternalServerError {
		h.options.Logger.Info("gateway found no content", "path", r.URL.Path, "cause", err)
	}
	t := trouble{status: status, message: message, cause: err}
	if unlinked {
		t.host = askedHost(r)
	}
	h.fail(out.client, r, t)
}
