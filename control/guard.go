package control

import (
	"crypto/subtle"
	"net/http"
	"strings"

	"github.com/p2pnode/p2pnode/internal/net/localweb"
)

// guard refuses requests from foreign web pages, and from clients without the token. A page in the owner's browser can
// reach a loopback port, even under its own host name by DNS rebinding. Its requests then carry an Origin, a
// Sec-Fetch-Site or that name. Reads are guarded like writes, since their answers are private too.
type guard struct {
	token string
	inner http.Handler
}

func (g *guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	switch {
	case !localweb.IsLocalHost(r.Host):
		refuse(w, http.StatusForbidden, "host "+r.Host+" is not allowed: use localhost or a loopback address")
	case !localweb.IsSameOrigin(r):
		refuse(w, http.StatusForbidden, "cross-origin requests are not allowed")
	case !g.authorized(r):
		w.Header().Set("WWW-Authenticate", "Bearer")
		refuse(w, http.StatusUnauthorized, "wrong or missing token")
	default:
		g.inner.ServeHTTP(w, r)
	}
}

func refuse(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", typeEvents)
	w.WriteHeader(status)
	w.Write(event(kindError, &Error{Code: CodeAuth, Message: message})) // a client that is gone needs none
}

func (g *guard) authorized(r *http.Request) bool {
	if g.token == "" {
		return true
	}
	scheme, given, _ := strings.Cut(r.Header.Get("Authorization"), " ") // RFC 9110, 11.1: any case, one or more spaces
	return strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare([]byte(strings.TrimSpace(given)), []byte(g.token)) == 1
}
