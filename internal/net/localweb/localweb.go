// Package localweb tells the requests of a loopback server's own pages from those of foreign ones. A foreign page can
// reach a loopback port, even under its own host name by DNS rebinding.
//
// Invariant: a request that a browser sends for a foreign page fails [IsLocalHost] or [IsSameOrigin].
package localweb

import (
	"net"
	"net/http"
	"net/url"
	"strings"
)

// IsLocalHost reports whether a request names localhost or a loopback address, which no foreign DNS can supply.
func IsLocalHost(hostport string) bool {
	host := hostport
	if h, _, err := net.SplitHostPort(hostport); err == nil {
		host = h
	}
	return strings.EqualFold(host, "localhost") || net.ParseIP(strings.Trim(host, "[]")).IsLoopback()
}

// IsSameOrigin reports whether a request comes from outside of browsers, or from a
// page that this server itself has served.
func IsSameOrigin(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "", "same-origin", "none":
	default:
		return false
	}
	origin := r.Header.Get("Origin")
	if origin == "" {
		return true
	}
	u, err := url.Parse(origin)
	return err == nil && u.Host != "" && u.Host == r.Host
}
