package gateway

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/gateway/internal/localuser"
)

// ProvesOwner reports whether this system tells the gateway which user a client is, as Linux does. Elsewhere every
// user of the machine counts as the owner, and so does a proxy that adds no header: see Options.PublicOnly.
const ProvesOwner = localuser.Supported

// ownerKey is the context key that identifies a request from the node's owner.
type ownerKey struct{}

// FromOwner reports whether ctx belongs to a request that one of Options.Owners has made on this machine, and sent
// directly to a gateway that listens on loopback, under a loopback name. It is false for every other context.
//
// The getters given to [New] call it to choose between a node and its public view, so a fresh context
// withholds private blocks. The gateway keeps no block from one request to the next,
// so their decision holds for each request.
func FromOwner(ctx context.Context) bool { return ctx.Value(ownerKey{}) != nil }

// withOwner returns r, with ownerKey in its context if it comes from the owner.
func withOwner(r *http.Request, o Options) *http.Request {
	if o.PublicOnly || o.LocalNetwork {
		return r
	}
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if !ok || !local.IP.IsLoopback() || !loopback(r.RemoteAddr) || !loopback(r.Host) || proxied(r) {
		return r
	}

	p, ok := r.Context().Value(proofKey{}).(*proof)
	if !ok { // a server that Server has not made pays for a lookup in each request
		p = new(proof)
	}
	p.once.Do(func() { p.owner = isOwner(r.RemoteAddr, local.AddrPort(), o) })
	if !p.owner {
		return r
	}
	return r.WithContext(context.WithValue(r.Context(), ownerKey{}, true))
}

// A proof remembers whether a connection is the owner's. The first request that could be the owner's decides, so a
// proxy that adds its headers costs no lookup.
type proof struct {
	once  sync.Once
	owner bool
}

// proofKey is the context key of a connection's proof.
type proofKey struct{}

// withProof is withConn, and also gives the connection a place for its proof.
func withProof(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(withConn(ctx, c), proofKey{}, new(proof))
}

// isOwner reports whether the client of a loopback connection runs as an owner. If not, it logs the reason.
func isOwner(remote string, local netip.AddrPort, o Options) bool {
	if !ProvesOwner && len(o.Owners) == 0 {
		return true
	}

	client, _ := netip.ParseAddrPort(remote) // an invalid address matches no socket
	user, err := localuser.Of(client, local)
	if err != nil {
		o.Logger.Warn("gateway cannot identify a local client, and serves it only public content", "client", remote, "err", err,
			"hint", "for private content, connect to the gateway's own port, and let the gateway use Linux's AF_NETLINK and tcp_diag")
		return false
	}

	owner := slices.Contains(o.Owners, user)
	if len(o.Owners) == 0 {
		owner = localuser.Owns(os.DirFS("/etc"), user, os.Geteuid())
	}
	if !owner {
		o.Logger.Info("gateway serves only public content to a user who is not among its owners", "uid", user)
	}
	return owner
}

// proxied reports whether r shows any sign of a proxy, which may run as the owner. HTTP/1.0 is the only sign of an
// nginx before 1.29.7 without settings.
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
