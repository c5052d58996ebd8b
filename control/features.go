package control

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
)

// A feature is something that a client asks for and that daemons of earlier releases lack. They refuse an
// unknown route, but ignore an unknown parameter: the first release would publish what it was asked to share.
// So a daemon lists its features in its status, and a client checks the list before it sends a request.
type feature struct {
	name string
	// A request needs the feature if it goes to route and sets param, to anything but "" or "false".
	// Without a route, the client's method calls require itself.
	route, param string
	// probe is a GET route that proves the feature in a daemon too old to list any; "" if those lack it.
	probe string
}

// features lists those of this build. Every new parameter whose loss would change the result needs a row.
func features() []feature {
	return []feature{
		{name: "share", route: "add", param: "share", probe: "transfers"},
		{name: "private-tickets", route: "add", param: "private"},
		{name: "internet-tickets", route: "add", param: "internet"},
		{name: "internet-tickets", route: "doc/share", param: "internet"},
		{name: "in-place", route: "add", param: "in-place"},
		{name: "in-place", route: "add", param: "loan"},
		{name: "live-shares", route: "add", param: "live"},
		{name: "live-shares", route: "shares/ls", param: "live"},
		{name: "doc-match", route: "doc/ls", param: "match"},
		{name: "compact-now", route: "doc/compact", param: "now"},
		{name: "doc-formats", route: "doc/delta", param: "formats"},
		{name: featureLongValues, probe: "transfers"},
		{name: featureSave},
		{name: featureWorkspaceCut},
	}
}

const (
	featureLongValues   = "long-values"
	featureSave         = "doc-save"
	featureWorkspaceCut = "workspace-cut"
)

// restartHint is the remedy for a daemon that is older than its client.
const restartHint = "the running daemon is older than this command; restart its service, or run p2pnode stop and then p2pnode daemon"

// errNoRoute is the cause of the error for a route that the daemon lacks.
var errNoRoute = errors.New("the daemon has no such route")

func featureNames() (names []string) {
	for _, f := range features() {
		names = append(names, f.name)
	}
	return slices.Compact(names) // adjacent rows may be of one feature
}

// checkParams refuses a request with a parameter that the daemon would ignore.
func (c *Client) checkParams(ctx context.Context, route string, query url.Values) error {
	for _, f := range features() {
		if v := query.Get(f.param); f.route == route && v != "" && v != "false" {
			if err := c.require(ctx, f.name); err != nil {
				return err
			}
		}
	}
	return nil
}

// require returns nil if the daemon has the feature. The answer is not cached, since a client may
// outlive a daemon.
func (c *Client) require(ctx context.Context, name string) error {
	st, err := c.Status(ctx)
	if err != nil || slices.Contains(st.Features, name) {
		return err
	}

	// A daemon that lists no features may still have this one, if it knows the probe's route.
	all := features()
	if i := slices.IndexFunc(all, func(f feature) bool { return f.name == name }); i >= 0 && all[i].probe != "" && st.Features == nil {
		if err := c.call(ctx, http.MethodGet, all[i].probe, nil, nil, nil); !errors.Is(err, errNoRoute) {
			return err
		}
	}
	return &Error{Code: CodeUnreachable, Hint: restartHint,
		Message: fmt.Sprintf("the daemon (version %s) does not support %q, so the request was not sent", st.Version, name)}
}

// foreignAnswer is the error for a response that is no stream of events.
func foreignAnswer(route string, resp *http.Response) *Error {
	e := &Error{Code: CodeUnreachable, Message: fmt.Sprintf("call %s: the daemon returned %s", route, resp.Status),
		Hint: "the daemon may be a different version"}
	if resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusMethodNotAllowed {
		e.Hint, e.cause = restartHint, errNoRoute
	}
	return e
}
