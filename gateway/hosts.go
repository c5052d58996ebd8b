package gateway

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"github.com/ipfs/boxo/gateway"
	"golang.org/x/net/idna"
)

// labelSizeMax is the longest label of a domain name in bytes (RFC 1035).
const labelSizeMax = 63

// hosts lists the names under which the gateway answers. A web page can make a browser send requests here by pointing
// its own domain at a loopback address (DNS rebinding), but it cannot choose the Host that the browser then sends.
type hosts struct {
	domains   map[string]bool // serve subdomains
	paths     map[string]bool // serve paths: names and addresses
	sites     map[string]bool // serve their DNSLink
	trustless []string        // serve only verifiable responses, as do the names below them
	anyPath   bool
	anySite   bool
	nearby    bool // LocalNetwork
	localhost bool // LocalhostInPlace
}

func newHosts(o Options) (*hosts, error) {
	h := &hosts{
		domains:   map[string]bool{"localhost": true},
		paths:     map[string]bool{"127.0.0.1": true, "::1": true},
		sites:     map[string]bool{},
		anyPath:   slices.Contains(o.PathHosts, "*"),
		anySite:   slices.Contains(o.Sites, "*"),
		nearby:    o.LocalNetwork,
		localhost: o.LocalhostInPlace,
	}

	for _, name := range o.Hosts {
		host, err := ParseHost(name)
		if err != nil {
			return nil, err
		}
		if net.ParseIP(host) != nil {
			h.paths[host] = true
		} else {
			h.domains[host] = true
		}
	}

	for _, name := range o.PathHosts {
		if name == "*" {
			continue
		}
		host, err := ParseHost(name)
		if err != nil {
			return nil, err
		}
		h.paths[host] = true
	}

	for _, name := range o.TrustlessHosts {
		host, err := ParseHost(name)
		if err != nil {
			return nil, err
		}
		h.trustless = append(h.trustless, host)
		if !h.domains[host] {
			h.paths[host] = true
		}
	}

	for _, name := range o.Sites {
		site, err := asRequested(name)
		if err != nil {
			return nil, fmt.Errorf("serve site %q: %w", name, err)
		}
		if site != "*" {
			h.sites[site] = true
		}
	}
	return h, nil
}

// ParseHost normalizes a domain or IP address to its form in requests, without a port.
func ParseHost(name string) (string, error) {
	host, err := asRequested(name)
	if err != nil || host == "" || strings.ContainsAny(name, "*/, ") {
		return "", fmt.Errorf("serve host %q: not a domain or an IP address", name)
	}
	return host, nil
}

// asRequested spells a configured name as browsers send it: in lower case, an international
// name in Punycode, and without port or final dot.
func asRequested(name string) (host string, err error) {
	host = hostname(strings.ToLower(name))
	if strings.ContainsFunc(host, func(r rune) bool { return r > unicode.MaxASCII }) {
		host, err = idna.Lookup.ToASCII(host)
	}
	return strings.TrimSuffix(host, "."), err
}

// gateways describes the hosts to boxo. deserialized says that they serve files too.
func (h *hosts) gateways(deserialized bool) map[string]*gateway.PublicGateway {
	paths := []string{"/ipfs", "/ipns"}
	m := map[string]*gateway.PublicGateway{}
	for name := range h.domains {
		m[name] = &gateway.PublicGateway{
			Paths: paths, UseSubdomains: true, InlineDNSLink: true, DeserializedResponses: deserialized,
			NoDNSLink: name == "localhost", // it has no DNS of its own
		}
	}
	for name := range h.paths {
		g := &gateway.PublicGateway{Paths: paths, DeserializedResponses: deserialized, NoDNSLink: !h.sites[name]}
		m[name] = g
		if strings.Contains(name, ":") {
			m["["+name+"]"] = g // a Host without port keeps the brackets
		}
	}
	return m
}

// origin describes the web origin of a request, which follows from its Host.
type origin struct {
	shared  bool   // content has the same origin as all other content
	inPlace bool   // shared, but web pages are redirected to an origin of their own
	content bool   // prefix and the URL's path together are the content path
	prefix  string // "/ipfs/{cid}" under a subdomain, else empty

	trustless bool // only verifiable responses are served
}

// admit reports whether the request is for this gateway, and for which origin. It leaves at most
// one name in X-Forwarded-Host, the one that it has checked, because boxo trusts that header.
func (h *hosts) admit(r *http.Request) (origin, bool) {
	r.Host = h.canonical(r.Host)
	from, ok := h.match(r.Host)
	if name := h.forwarded(r); ok && name != "" {
		r.Header.Set("X-Forwarded-Host", name)
		return h.match(name)
	}
	r.Header.Del("X-Forwarded-Host")
	return from, ok
}

// forwarded returns the name in X-Forwarded-Host that counts instead of Host, or "". Each proxy
// appends the name that it was asked for, and the client may have made up the start of the list. So
// the list is read backwards from Host. It ends at a name with an origin of its own or a trustless one,
// and never leads from a public name to a loopback name.
func (h *hosts) forwarded(r *http.Request) (name string) {
	last := r.Host
	for _, next := range slices.Backward(strings.Split(strings.Join(r.Header.Values("X-Forwarded-Host"), ","), ",")) {
		next = h.canonical(strings.TrimSpace(next))
		if next == "" {
			continue
		}
		known := bareName(last)
		from, ok := h.match(known)
		ownOrigin := ok && !from.shared
		if ownOrigin || h.sites[known] || h.isTrustless(known) || (loopback(next) && !near(known)) {
			break
		}
		name, last = next, next
	}
	return name
}

// isTrustless reports whether a host is one of TrustlessHosts, or below one.
func (h *hosts) isTrustless(host string) bool {
	return slices.ContainsFunc(h.trustless, func(name string) bool {
		return strings.HasSuffix("."+bareName(host), "."+name)
	})
}

// bareName returns a host in lower case, without port and final dot.
func bareName(host string) string {
	return strings.TrimSuffix(hostname(strings.ToLower(host)), ".")
}

// loopback reports whether a host, with or without port, always means this machine (RFC 6761).
func loopback(host string) bool {
	name := bareName(host)
	return name == "localhost" || strings.HasSuffix(name, ".localhost") || net.ParseIP(name).IsLoopback()
}

// canonical spells one of the gateway's names as boxo compares it: in lower case and without
// a final dot. Other names stay as they are, since a CID in one may need its case.
func (h *hosts) canonical(host string) string {
	lower := strings.ToLower(host)
	bare := strings.TrimSuffix(strings.Replace(lower, ".:", ":", 1), ".")
	if name := hostname(bare); strings.Contains(name, ".") && (h.paths[name] || h.domains[name] || h.sites[name]) {
		return bare // a single label with a dot would be a top-level domain, not a local name
	}
	if lower != host {
		if from, ok := h.match(lower); ok && from.shared {
			return lower
		}
	}
	return host
}

// askedHost returns the name that the client has used, without port, after admit.
func askedHost(r *http.Request) string {
	return hostname(cmp.Or(r.Header.Get("X-Forwarded-Host"), r.Host))
}

// match returns the origin of a host, and whether the gateway serves it. Configured names take precedence over
// subdomains, and those over the wildcards.
func (h *hosts) match(host string) (origin, bool) {
	host = hostname(host)
	switch {
	case h.paths[host], net.ParseIP(host).IsLoopback():
		return origin{shared: true, content: true}, true
	case host == "localhost" && h.localhost:
		return origin{shared: true, content: true, inPlace: true}, true
	case h.domains[host]:
		return origin{shared: true}, true
	case h.sites[host]:
		return origin{}, true
	}

	if root, domain, ok := cutLast(host, ".ipfs."); ok && h.domains[domain] {
		// boxo refuses labels that are too long for DNS.
		return origin{content: len(root) <= labelSizeMax, prefix: "/ipfs/" + root}, true
	}
	if _, domain, ok := cutLast(host, ".ipns."); ok && h.domains[domain] {
		return origin{}, true
	}

	if (h.nearby && near(host)) || (h.anyPath && !h.anySite) {
		return origin{shared: true, content: true}, true
	}
	return origin{}, h.anySite && host != "" && net.ParseIP(host) == nil
}

// near reports whether host is an IP address, or a name that can only be assigned on the local network (RFC 6762, RFC
// 8375, and the top-level domain that ICANN reserves).
func near(host string) bool {
	singleLabel := host != "" && !strings.Contains(host, ".")
	if net.ParseIP(host) != nil || singleLabel {
		return true
	}
	for _, domain := range []string{".local", ".internal", ".home.arpa"} {
		if strings.HasSuffix(host, domain) {
			return true
		}
	}
	return false
}

func cutLast(s, separator string) (before, after string, ok bool) {
	if i := strings.LastIndex(s, separator); i > 0 {
		return s[:i], s[i+len(separator):], true
	}
	return s, "", false
}

// hostname strips port and brackets.
func hostname(hostport string) string {
	host := hostport
	if h, _, err := net.SplitHostPort(hostport); err == nil {
		host = h
	}
	return strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
}
