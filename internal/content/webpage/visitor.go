package webpage

import (
	"net/http"
	"net/netip"
	"strings"
)

// Visitor describes the client of a request, such as "iPhone at 192.168.1.31". A client can lie about it, but cannot
// put any text of its own into it.
func Visitor(r *http.Request) string {
	kind := "a browser"
	for _, name := range []string{"iPhone", "iPad", "Android", "Firefox", "Chrome", "Safari", "curl", "Wget", "aria2"} {
		if strings.Contains(r.UserAgent(), name) {
			kind = name
			break
		}
	}
	if ip := ClientIP(r); ip.IsValid() {
		return kind + " at " + ip.String()
	}
	return kind
}

// ClientIP returns the address of a request's client, which a proxy on this machine may name. It is invalid if unknown.
func ClientIP(r *http.Request) netip.Addr {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	ip := from.Addr()
	if err != nil || ip.IsLoopback() {
		hops := r.Header.Get("X-Forwarded-For")
		ip, _ = netip.ParseAddr(strings.TrimSpace(hops[strings.LastIndex(hops, ",")+1:]))
	}
	return ip.WithZone("")
}
