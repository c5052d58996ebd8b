package gateway

import (
	"net/http"
	"slices"
	"strings"
)

// onlyIfCached reports whether that is among the directives of r's Cache-Control.
func onlyIfCached(r *http.Request) bool {
	for _, line := range r.Header["Cache-Control"] {
		for directive := range strings.SplitSeq(line, ",") {
			if strings.EqualFold(strings.TrimSpace(directive), "only-if-cached") {
				return true
			}
		}
	}
	return false
}

// vary notes that a header of the request has chosen the answer. All names share one line, since older versions of
// nginx read only the last.
func vary(header http.Header, name string) {
	if others := header["Vary"]; others != nil {
		name = strings.Join(others, ", ") + ", " + name
	}
	header.Set("Vary", name)
}

// accepts reports whether r's Accept contains one of the texts.
func accepts(r *http.Request, texts ...string) bool {
	accept := strings.Join(r.Header["Accept"], ",")
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(accept, text) })
}

// acceptsFormat reports whether r's Accept may select another format than the default.
func acceptsFormat(r *http.Request) bool { return accepts(r, "vnd.", "x-tar", "json", "cbor") }

// offersWrongPage reports whether r has the ETag of a generated page, but asks for another format. A cache may offer
// any variant that it has (RFC 9111, 4.3.1), and boxo would confirm the page with a 304.
func offersWrongPage(r *http.Request) bool {
	tags := r.Header.Get("If-None-Match")
	if strings.Contains(tags, dataTag) {
		return acceptsFormat(r) || !accepts(r, "text/html")
	}
	return strings.Contains(tags, listingTag) && acceptsFormat(r)
}
