package gateway

import (
	"bufio"
	_ "embed"
	"errors"
	"fmt"
	"hash/fnv"
	"html/template"
	"net/http"
	"net/url"
	"path"
	"strings"
)

var (
	//go:embed pages/pages.html
	pagesText string
	//go:embed pages/style.css
	styleText string
)

// pages holds the templates of the gateway's own pages. They need no scripts and no external resources.
type pages struct {
	*template.Template
	hash string // changes when the pages do
}

func newPages() (*pages, error) {
	t, err := template.New("pages").Funcs(template.FuncMap{
		"style": func() template.CSS { return template.CSS(styleText) },
	}).Parse(pagesText)
	if err != nil {
		return nil, fmt.Errorf("read pages: %w", err)
	}
	hash := fnv.New64a()
	hash.Write([]byte(pagesText + styleText))
	return &pages{Template: t, hash: fmt.Sprintf("%x", hash.Sum64())}, nil
}

// write sends a page.
func (h *handler) write(w http.ResponseWriter, status int, name string, data any) {
	w.Header().Set("Content-Type", "text/html")
	w.WriteHeader(status)
	out := bufio.NewWriterSize(w, 32<<10)
	if err := errors.Join(h.pages.ExecuteTemplate(out, name, data), out.Flush()); err != nil {
		panic(http.ErrAbortHandler) // the client is gone, or must not take a partial page for a whole one
	}
}

// trouble describes an error response.
type trouble struct {
	status  int
	message string // for programs, and the details on the error page
	cause   error  // nil if the request is at fault
	host    string // the requested host, if the error is about it
}

// errorPage is the data of the page that explains a trouble.
type errorPage struct {
	Title, Text, Command string
	Form, Retry          bool
	Up                   string
	Status, Message      string
}

// fail writes an error response: a page for browsers, and plain text for other clients.
func (h *handler) fail(w http.ResponseWriter, r *http.Request, t trouble) {
	header := w.Header()

	// These errors may be gone at the next request, so they must not be cached or carry the content's headers.
	if t.status >= http.StatusInternalServerError || t.status == http.StatusGone || t.notHosted() {
		for _, name := range []string{streamError, "Accept-Ranges", "Content-Disposition", "Content-Range", "Etag", "Last-Modified", "X-Ipfs-Roots"} {
			header.Del(name)
		}
		header.Set("Cache-Control", "no-store") // boxo may have declared the content immutable
	}
	switch t.status {
	case http.StatusPreconditionFailed, http.StatusRequestedRangeNotSatisfiable: // they hold only for this client
		header.Set("Cache-Control", "no-store")
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		header.Set("Cache-Control", "no-store")
		header.Set("Retry-After", retryAfterSeconds)
	case http.StatusGatewayTimeout:
		header.Set("Retry-After", searchAfterSeconds)
	}

	if !accepts(r, "text/html") {
		if t.status == http.StatusForbidden {
			t.message += ": " + t.host + "\n" + hostCommand(t.host)
		}
		http.Error(w, t.message, t.status)
		return
	}

	header.Del("Content-Length")
	p := t.page(r)
	if h.isPrivate() { // both lead to content paths
		p.Form, p.Up = false, ""
	}
	p.Status, p.Message = fmt.Sprintf("%d %s", t.status, http.StatusText(t.status)), t.message
	h.write(w, t.status, "error", p)
}

// notHosted reports whether a 404 means content that this gateway does not fetch, and not a wrong path.
func (t trouble) notHosted() bool {
	return t.status == http.StatusNotFound && errors.As(t.cause, new(*refusal))
}

func hostCommand(host string) string { return "p2pnode config set gateway_hosts " + host }

// page returns the explanation and the advice for a status.
func (t trouble) page(r *http.Request) errorPage {
	switch t.status {
	case http.StatusBadRequest:
		if t.host != "" {
			return errorPage{Title: "No website at " + t.host, Text: "This node found no DNSLink record for the domain. To serve a site here, add this DNS record:",
				Command: "_dnslink." + t.host + "  TXT  dnslink=/ipfs/CID"}
		}
		return errorPage{Title: "Invalid address", Text: "The address must contain a complete CID with no extra characters. Paste the CID here:", Form: true}
	case http.StatusForbidden:
		return errorPage{Title: "This gateway does not know the name " + t.host,
			Text:    "If the name is yours, run this command on the gateway's machine and restart the daemon. Separate several names with commas.",
			Command: hostCommand(t.host)}
	case http.StatusNotAcceptable:
		return errorPage{Title: "Format not available", Text: "This gateway cannot serve the content in that form. Ask for ?format=raw or ?format=car."}
	case http.StatusGone:
		return errorPage{Title: "Content blocked", Text: "The operator of this gateway has blocked this content."}
	case http.StatusNotFound:
		if t.notHosted() {
			return errorPage{Title: "Content not hosted here", Text: "This gateway serves only its own content. Try another gateway, or your own node."}
		}

		// Link to the parent folder, unless that is "/ipfs" or "/ipns".
		up := ""
		if dir := path.Dir(strings.TrimSuffix(r.URL.Path, "/")); dir != "/ipfs" && dir != "/ipns" {
			up = (&url.URL{Path: strings.TrimSuffix(dir, "/") + "/"}).String()
		}
		return errorPage{Title: "File not found", Text: "The folder exists, but has no entry with this name. Names are case-sensitive.", Up: up}
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		if strings.HasSuffix(t.message, errResolver.Error()) {
			return errorPage{Title: "Site temporarily unavailable", Text: "The gateway cannot look up the site's DNS record. Try again in a moment.", Retry: true}
		}
		return errorPage{Title: "This node is busy", Text: "The gateway has reached its limit of concurrent requests. Try again in a moment.", Retry: true}
	case http.StatusGatewayTimeout:
		p := errorPage{Title: "Content not available", Retry: true,
			Text: "This node does not have the content, and no peer has sent it. Its providers may be offline: try again later."}
		var lost *fetchError
		if errors.As(t.cause, &lost) {
			p.Text += " To list its providers, run this command on the gateway's machine:"
			p.Command = "p2pnode find " + lost.cid.String()
		}
		return p
	case http.StatusBadGateway:
		return errorPage{Title: "Cannot display this content", Text: "The content is damaged, or exceeds this gateway's limits."}
	}
	return errorPage{Title: http.StatusText(t.status), Text: "The gateway cannot answer this request."}
}
