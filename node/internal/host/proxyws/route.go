package proxyws

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
	manet "github.com/multiformats/go-multiaddr/net"
	"golang.org/x/net/http/httpproxy"
	"golang.org/x/net/proxy"
	"golang.org/x/time/rate"
)

const (
	// answerSizeMax bounds the head of a proxy's answer, in bytes.
	answerSizeMax = 64 << 10
	// warningPause keeps redials through a failing proxy from filling the log.
	warningPause = 10 * time.Minute
	// resolvedMax is how many addresses of a name are looked at.
	resolvedMax = 16
)

// Route decides which WebSocket dials go through which proxy.
type Route struct {
	proxyOf  func(*url.URL) (*url.URL, error) // nil without a proxy
	names    network.MultiaddrDNSResolver
	roots    *x509.CertPool // nil: the system's
	log      *slog.Logger
	warnings rate.Sometimes
}

// FromEnvironment returns the route that HTTPS_PROXY, HTTP_PROXY and NO_PROXY describe, in upper or lower case.
// log, which may be nil, is warned of a failing proxy: libp2p drops that cause from the error of a relayed dial.
func FromEnvironment(log *slog.Logger) *Route {
	r := newRoute(*httpproxy.FromEnvironment(), swarm.ResolverFromMaDNS{Resolver: madns.DefaultResolver})
	r.log = cmp.Or(log, r.log)
	return r
}

func newRoute(c httpproxy.Config, dns network.MultiaddrDNSResolver) *Route {
	r := &Route{names: dns, log: slog.New(slog.DiscardHandler), warnings: rate.Sometimes{Interval: warningPause}}
	// Plain WebSocket needs a CONNECT tunnel too, which is the job of the HTTPS proxy.
	c.HTTPProxy = cmp.Or(c.HTTPSProxy, c.HTTPProxy)
	if c.HTTPProxy != "" {
		r.proxyOf = c.ProxyFunc()
	}
	return r
}

// HasProxy reports whether a proxy is configured.
func (r *Route) HasProxy() bool { return r.proxyOf != nil }

// SetResolver replaces the system's DNS by the host's resolver, before the first dial.
func (r *Route) SetResolver(names network.MultiaddrDNSResolver) { r.names = names }

// resolvesToLAN reports whether local DNS knows the name in a, and only at private addresses.
func (r *Route) resolvesToLAN(ctx context.Context, a ma.Multiaddr) bool {
	addrs, err := r.names.ResolveDNSComponent(ctx, a, resolvedMax)
	return err == nil && len(addrs) > 0 && !slices.ContainsFunc(addrs, manet.IsPublicAddr)
}

// proxyFor returns nil for a direct dial.
func (r *Route) proxyFor(to target) (*url.URL, error) {
	if !r.HasProxy() || isLAN(to) {
		return nil, nil
	}
	u := &url.URL{Scheme: "http", Host: to.authority}
	if to.secure {
		u.Scheme = "https"
	}
	return r.proxyOf(u)
}

func isLAN(to target) bool {
	if to.ip == nil {
		host, _, _ := net.SplitHostPort(to.addr) // parseTarget has joined them
		return strings.HasSuffix(host, ".local") || strings.HasSuffix(host, ".localhost")
	}
	a, err := manet.FromIP(to.ip)
	return err == nil && manet.IsPrivateAddr(a)
}

// connect opens a TCP connection or a tunnel to the target.
func (r *Route) connect(ctx context.Context, to target) (net.Conn, error) {
	via, err := r.proxyFor(to)
	if err != nil {
		return nil, fmt.Errorf("choose a proxy: %w", err)
	}
	if via == nil {
		return new(net.Dialer).DialContext(ctx, to.network, to.addr)
	}
	c, err := r.tunnel(ctx, via, to.authority)
	if err != nil {
		if !errors.Is(err, context.Canceled) { // as when another address has won
			r.warnings.Do(func() { r.log.Warn("cannot connect through the proxy", "proxy", via.Host, "err", err) })
		}
		return nil, fmt.Errorf("connect through proxy %s: %w", via.Host, err)
	}
	return c, nil
}

// tunnel returns a connection to authority, a host and port, through the proxy via: by HTTP CONNECT, or by SOCKS for
// any other scheme.
func (r *Route) tunnel(ctx context.Context, via *url.URL, authority string) (net.Conn, error) {
	var c net.Conn
	var err error
	switch via.Scheme {
	case "http":
		c, err = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(via.Hostname(), cmp.Or(via.Port(), "80")))
	case "https":
		d := tls.Dialer{Config: &tls.Config{RootCAs: r.roots}}
		c, err = d.DialContext(ctx, "tcp", net.JoinHostPort(via.Hostname(), cmp.Or(via.Port(), "443")))
	default:
		return dialSOCKS(ctx, via, authority)
	}
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if err := requestTunnel(c, via.User, authority); err != nil {
		_ = c.Close()
		return nil, cmp.Or(ctx.Err(), err)
	}
	return c, nil
}

func dialSOCKS(ctx context.Context, via *url.URL, authority string) (net.Conn, error) {
	d, err := proxy.FromURL(via, proxy.Direct)
	socks, ok := d.(proxy.ContextDialer)
	if err != nil || !ok {
		return nil, fmt.Errorf("unsupported proxy scheme %q: use http, https or socks5", via.Scheme)
	}
	return socks.DialContext(ctx, "tcp", authority)
}

// requestTunnel sends CONNECT and reads the answer. Nothing follows that until the client speaks, so no
// byte of the tunnel is lost in the buffer.
func requestTunnel(c net.Conn, user *url.Userinfo, authority string) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: authority}, Host: authority, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password() // may be empty
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := request.Write(c); err != nil {
		return err
	}
	answer, err := http.ReadResponse(bufio.NewReader(io.LimitReader(c, answerSizeMax)), request)
	switch {
	case err != nil:
		return fmt.Errorf("read the proxy's response: %w", err)
	case answer.StatusCode == http.StatusProxyAuthRequired, answer.StatusCode == http.StatusUnauthorized:
		return fmt.Errorf("the proxy answers %q: check USER and PASSWORD in HTTPS_PROXY=http://USER:PASSWORD@HOST:PORT", answer.Status)
	case answer.StatusCode/100 != 2:
		return fmt.Errorf("the proxy answers %q to CONNECT %s", answer.Status, authority)
	}
	return nil
}
