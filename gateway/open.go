package gateway

import (
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/ipfs/go-cid"
)

// open is the URI router, /ipfs/?uri=…. It serves browsers that have this gateway as their handler
// for ipfs:// and ipns://, and the form of the first page, with any pasted text. It returns false
// for all other requests.
func (h *handler) open(w http.ResponseWriter, r *http.Request, from origin) bool {
	at := strings.Trim(r.URL.Path, "/")
	atTop := at == "" || at == "ipfs" || at == "ipns"
	if !from.shared || !atTop || !r.URL.Query().Has("uri") {
		return false
	}

	text := strings.TrimSpace(r.URL.Query().Get("uri"))
	to, status := destination(text)
	if status == http.StatusBadRequest {
		h.fail(w, r, trouble{status: status, message: "no CID in " + text})
		return true
	}

	if clean := path.Clean(to.Path); strings.HasSuffix(to.Path, "/") && clean != "/" {
		to.Path = clean + "/"
	} else {
		to.Path = clean
	}
	w.Header().Set("Location", to.String())
	w.WriteHeader(status)
	return true
}

// destination returns the location on this gateway of the content that text names, and the status
// of the answer. The text is a CID with an optional path, a gateway path, an ipfs:// or ipns:// URI,
// or the URL of content on another gateway. URIs and URLs keep their query and fragment.
func destination(text string) (to url.URL, status int) {
	// An IPFS URI maps directly to its location. The URL of another gateway is reduced to a content path first.
	u, err := url.Parse(text)
	switch {
	case err != nil: // not a URL, but it may be a path
	case (u.Scheme == "ipfs" || u.Scheme == "ipns") && u.Host != "":
		to = url.URL{Path: "/" + u.Scheme + "/" + u.Host + u.Path, RawQuery: u.RawQuery, Fragment: u.Fragment}
		return to, http.StatusMovedPermanently
	case (u.Scheme == "ipfs" || u.Scheme == "ipns") && u.Opaque != "": // ipfs:CID, without the slashes
		return destination(u.Scheme + "://" + text[len("ipfs:"):])
	case u.Scheme == "http" || u.Scheme == "https":
		text = u.Path
		to = url.URL{RawQuery: u.RawQuery, Fragment: u.Fragment}
		for _, space := range []string{"ipfs", "ipns"} {
			if root, _, ok := strings.Cut(u.Host, "."+space+"."); ok {
				text = "/" + space + "/" + root + u.Path
			}
		}
	}

	// The text is now a path. An IPNS name may be any domain, so only a CID can be checked.
	text = strings.TrimPrefix(text, "/")
	if name, ok := strings.CutPrefix(text, "ipns/"); ok && strings.Trim(name, "/") != "" {
		to.Path = "/" + text
		return to, http.StatusSeeOther
	}
	text = strings.TrimPrefix(text, "ipfs/")
	root, _, _ := strings.Cut(text, "/")
	if _, err := cid.Decode(root); err != nil {
		return to, http.StatusBadRequest
	}
	to.Path = "/ipfs/" + text
	return to, http.StatusSeeOther
}
