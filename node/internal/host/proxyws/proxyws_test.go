package proxyws

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/net/http/httpproxy"
)

// dns resolves every name to one IPv4 address. With none it fails.
type dns struct {
	network.MultiaddrDNSResolver
	ip string
}

func (d dns) ResolveDNSComponent(_ context.Context, a ma.Multiaddr, _ int) ([]ma.Multiaddr, error) {
	if d.ip == "" {
		return nil, errors.New("no such host")
	}
	return []ma.Multiaddr{ma.StringCast("/ip4/" + d.ip).Encapsulate(a[1:])}, nil
}

func TestProxyFor(t *testing.T) {
	both := httpproxy.Config{HTTPSProxy: "secure:1", HTTPProxy: "plain:1", NoProxy: ".example.net,203.0.113.0/24"}
	for _, c := range []struct {
		config     httpproxy.Config
		addr, want string
	}{
		{both, "/ip4/198.51.100.7/tcp/443/ws", "secure:1"},
		{both, "/ip6/2001:db8::1/tcp/443/wss", "secure:1"},
		{both, "/dns4/example.com/tcp/443/tls/ws", "secure:1"},
		{httpproxy.Config{HTTPProxy: "plain:1"}, "/ip4/198.51.100.7/tcp/443/ws", "plain:1"},
		{httpproxy.Config{}, "/ip4/198.51.100.7/tcp/443/ws", ""},
		{both, "/dns4/relay.example.net/tcp/443/ws", ""},
		{both, "/ip4/198.51.100.7/tcp/443/tls/sni/relay.example.net/ws", ""},
		{both, "/ip4/203.0.113.9/tcp/443/ws", ""},
		{both, "/ip4/127.0.0.1/tcp/443/ws", ""},
		{both, "/ip4/192.168.1.2/tcp/443/tls/sni/example.com/ws", ""},
		{both, "/ip6/fd00::1/tcp/443/ws", ""},
		{both, "/dns/localhost/tcp/443/ws", ""},
		{both, "/dns/nas.local/tcp/443/ws", ""},
	} {
		to, err := parseTarget(ma.StringCast(c.addr))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if via, err := newRoute(c.config, dns{}).proxyFor(to); err != nil {
			t.Fatal(err)
		} else if via != nil {
			got = via.Host
		}
		if got != c.want {
			t.Errorf("%s goes through %q, want %q", c.addr, got, c.want)
		}
	}
}

func TestLowerCaseVariable(t *testing.T) {
	for _, name := range []string{"HTTPS_PROXY", "HTTP_PROXY", "http_proxy"} {
		t.Setenv(name, "")
	}
	t.Setenv("https_proxy", "http://proxy:3128")
	if !FromEnvironment(nil).HasProxy() {
		t.Error("https_proxy is ignored")
	}
}

func newHost(t *testing.T, r *Route) host.Host {
	t.Helper()
	h, err := libp2p.New(libp2p.Transport(r.NewTransport), libp2p.MultiaddrResolver(r.names),
		libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0/ws"), libp2p.DisableRelay())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.Close() })
	return h
}

// tunnels is a proxy that wants a password, and leads CONNECT example.com:443 to addr.
func tunnels(addr string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte("ann:s@cret")) {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		if r.Method != http.MethodConnect || r.Host != "example.com:443" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		out, err := net.Dial("tcp", addr)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		in, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(in, "HTTP/1.1 200\r\n\r\n")
		go func() { _, _ = io.Copy(out, in); out.Close() }()
		_, _ = io.Copy(in, out)
		in.Close()
	}
}

func TestDial(t *testing.T) {
	relay := newHost(t, newRoute(httpproxy.Config{}, dns{}))
	port := relay.Addrs()[0][1].Value()
	plain := "127.0.0.1:" + port
	front := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: plain})) // for example.com
	defer front.Close()
	roots := x509.NewCertPool()
	roots.AddCert(front.Certificate())
	secure := front.Listener.Addr().String()

	for name, c := range map[string]struct {
		serve                       func(http.Handler) *httptest.Server
		leadsTo, password, ip, addr string
		wantErr                     string
	}{
		"ws without DNS":      {httptest.NewServer, plain, "s@cret", "", "/dns4/example.com/tcp/443/ws", ""},
		"wss without DNS":     {httptest.NewServer, secure, "s@cret", "", "/dns4/example.com/tcp/443/tls/ws", ""},
		"proxy that has TLS":  {httptest.NewTLSServer, secure, "s@cret", "", "/dns/example.com/tcp/443/wss", ""},
		"name on the LAN":     {httptest.NewServer, plain, "wrong", "127.0.0.1", "/dns4/example.com/tcp/" + port + "/ws", ""},
		"wrong password":      {httptest.NewServer, plain, "wrong", "", "/dns4/example.com/tcp/443/ws", "check USER and PASSWORD"},
		"forbidden port":      {httptest.NewServer, plain, "s@cret", "", "/dns4/example.com/tcp/80/ws", "403 Forbidden"},
		"no WebSocket server": {httptest.NewServer, secure, "s@cret", "", "/dns4/example.com/tcp/443/ws", "instead of upgrading"},
	} {
		t.Run(name, func(t *testing.T) {
			proxy := c.serve(tunnels(c.leadsTo))
			defer proxy.Close()
			via := strings.Replace(proxy.URL, "//", "//"+url.UserPassword("ann", c.password).String()+"@", 1)
			r := newRoute(httpproxy.Config{HTTPSProxy: via}, dns{ip: c.ip})
			var log strings.Builder
			r.roots, r.log = roots, slog.New(slog.NewTextHandler(&log, nil))
			office := newHost(t, r)
			err := office.Connect(t.Context(), peer.AddrInfo{ID: relay.ID(), Addrs: []ma.Multiaddr{ma.StringCast(c.addr)}})
			if c.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), c.wantErr) || strings.Contains(err.Error(), c.password) {
					t.Fatalf("got %v, want %q and no password", err, c.wantErr)
				}
				if strings.Contains(err.Error(), "through proxy") && !strings.Contains(log.String(), c.wantErr) {
					t.Errorf("the proxy's refusal is not in the log: %q", &log)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if pong := <-ping.Ping(t.Context(), office, relay.ID()); pong.Error != nil {
				t.Error(pong.Error)
			}
			if got := office.Network().ConnsToPeer(relay.ID())[0].RemoteMultiaddr(); c.ip == "" && got.String() != c.addr {
				t.Errorf("the peer seems to be at %s", got)
			}
		})
	}
}
