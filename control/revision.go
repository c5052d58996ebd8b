package control

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// Revision is this build's revision of the API. It rises whenever the client comes to need a new route, parameter or
// field, so unlike a release's number it also orders development builds. Release 0.6.0 has revision 0.
const Revision = 5

// A daemon ignores parameters and headers that it does not know, but no daemon serves a path that it does not know. So
// a client names its revision in the path, as in /api/v1/rev/1/add. An older daemon then refuses each request before it
// has any effect, and the check costs no round trip.
const revisionPrefix = pathPrefix + "rev/"

// checkedPrefix begins the paths of a client that needs a daemon of its own revision, or of a later one.
func checkedPrefix() string { return revisionPrefix + strconv.Itoa(Revision) + "/" }

// withRevisions also serves the routes of h below the prefix of each revision up to this one, and later ones by newer.
func withRevisions(h http.Handler, newer http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rest, named := strings.CutPrefix(r.URL.Path, revisionPrefix)
		if !named {
			h.ServeHTTP(w, r)
			return
		}

		number, route, _ := strings.Cut(rest, "/")
		if needed, err := strconv.ParseUint(number, 10, 32); err != nil || needed > Revision {
			newer(w, r)
			return
		}

		plain, u := *r, *r.URL
		u.Path, u.RawPath = pathPrefix+route, ""
		plain.URL = &u
		h.ServeHTTP(w, &plain)
	})
}

// Lenient returns a client that also calls a daemon with a lower [Revision]. Such a daemon ignores the options that it
// does not know. The client shares the connections of c, and needs no Close.
func (c *Client) Lenient() *Client {
	lenient := newClient(c.origin, c.token, c.dial)
	lenient.prefix = pathPrefix
	lenient.http = c.http
	return lenient
}

// foreignAnswer is the error for a response that is no stream of events.
func foreignAnswer(route string, resp *http.Response) *Error {
	if resp.StatusCode == http.StatusNotFound {
		return &Error{Code: CodeUnreachable, Message: "the running daemon is older than this program",
			Hint: "restart its service, or run p2pnode stop and then p2pnode daemon"}
	}
	return &Error{Code: CodeUnreachable, Message: fmt.Sprintf("call %s: the daemon returned %s", route, resp.Status),
		Hint: "check that the address is that of the control API"}
}
