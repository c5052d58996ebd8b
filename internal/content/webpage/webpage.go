// Package webpage has the parts that the pages of all web links share: their design, their protective headers, and the
// description of a visitor.
//
// Invariant: a page loads nothing from another server, and gives its address to none.
package webpage

import (
	_ "embed" // for the head
	"html/template"
	"net/http"
	"strings"
)

//go:embed head.html
var head string

// Pages are named templates.
type Pages struct{ templates *template.Template }

// New parses templates, which begin with the template "head" and its argument, a title.
func New(text string) Pages { return Pages{template.Must(template.New("").Parse(head + text))} }

// Send answers with a page.
func (p Pages) Send(w http.ResponseWriter, status int, name string, data any) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_ = p.templates.ExecuteTemplate(w, name, data) // the client has left
}

// Protect keeps a link's key from other sites, caches and search engines. The answer may load and run only what policy,
// a part of a Content-Security-Policy, allows.
func Protect(h http.Header, policy string) {
	h.Set("Content-Security-Policy", policy+"; default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'self'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-store, no-transform")
	h.Set("X-Robots-Tag", "noindex, nofollow")
	h.Set("X-Accel-Buffering", "no") // or nginx spools a download to its disk, where no withdrawal reaches it
}

// FromBrowser reports whether a person has followed a link or sent a form. curl, wget and aria2 accept "*/*".
func FromBrowser(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept"), "text/html") }
