package gateway

import (
	"context"
	"net"
	"net/http"
	"strings"
)

// ownerKey is the context key that identifies a request from the node's owner.
type ownerKey struct{}

// FromOwner reports whether ctx belongs to a request that was made on this machine and sent directly
// to a gateway that listens on loopback, under a loopback name. It is false for every other context.
//
// The getters given to [New] call it to choose between a node and its public view, so a fresh context
// withholds private blocks. The gateway keeps no block from one request to the next,
// so their decision holds for each request.
func FromOwner(ctx context.Context) bool { return ctx.Value(ownerKey{}) != nil }

// withOwner returns r, with ownerKey in its context if it comes from the owner.
func withOwner(r *http.Request, o Options) *http.Request {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if o.LocalNetwork || !ok || !local.IP.IsLoopback() || !loopback(r.RemoteAddr) || !loopback(r.Host) || proxied(r) {
		return r
	}
	return r.WithContext(context.WithValue(r.Context(), ownerKey{}, true))
}

// proxied reports whether r shows any sign of a proxy. Without settings nginx adds no header and
// sends the gateway's own address as Host, but it speaks HTTP/1.0.
func proxied(r *http.Request) bool {
	if !r.ProtoAtLeast(1, 1) || r.URL.Host != "" {
		return true
	}
	for name := range r.Header {
		name = strings.ToLower(name)
		if name == "via" || name == "cdn-loop" || strings.Contains(name, "forwarded") || strings.HasSuffix(name, "-ip") ||
			strings.HasPrefix(name, "x-original-") || strings.HasPrefix(name, "x-envoy-") {
			return true
		}
	}
	return false
}
