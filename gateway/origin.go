package gateway

import (
	"net/http"
	"path"
	"strings"

	"github.com/ipfs/boxo/gateway"
)

// noDNSLink begins the answer for a site whose record cannot be resolved.
const noDNSLink = "no DNSLink record found for "

// belowRoot passes on only requests whose path boxo has put below the root of their site or
// subdomain. After a failed DNSLink lookup boxo leaves the path as the client wrote it, which would
// serve any /ipfs/ path in the site's origin.
func belowRoot(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ctx := r.Context(); ctx.Value(gateway.DNSLinkHostnameKey) == nil && ctx.Value(gateway.SubdomainHostnameKey) == nil {
			http.Error(w, noDNSLink+askedHost(r), http.StatusBadRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// escapes returns why r could put foreign content into the origin of a site or subdomain, or "".
func (h *handler) escapes(r *http.Request, from origin) string {
	if from.shared {
		// net/http drops the Host header of such a request, so it may have named a site.
		if from.content && r.URL.IsAbs() && len(h.options.Sites) > 0 {
			return "a gateway that serves sites does not accept absolute URIs: send the path, and the name in the Host header"
		}
		return ""
	}
	// boxo cleans the path after it has prepended the root. Browsers send "..%2F" unchanged.
	if strings.HasPrefix(path.Clean("./"+r.URL.Path)+"/", "../") {
		return "the path leads out of the site"
	}
	return ""
}
