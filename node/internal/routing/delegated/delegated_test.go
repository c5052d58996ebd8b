package delegated

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/net/provideraddr"
)

// wires is a network in memory: every dial reaches the test's one server, whatever its address, and opens no socket.
type wires struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once

	mu     sync.Mutex
	dialed []string
	zone   map[string][]string // the first answer is used up if more follow
}

func (w *wires) Accept() (net.Conn, error) {
	select {
	case c := <-w.conns:
		return c, nil
	case <-w.closed:
		return nil, net.ErrClosed
	}
}
func (w *wires) Close() error   { w.once.Do(func() { close(w.closed) }); return nil }
func (w *wires) Addr() net.Addr { return &net.TCPAddr{} }

func (w *wires) dial(_ context.Context, _, addr string) (net.Conn, error) {
	w.mu.Lock()
	w.dialed = append(w.dialed, addr)
	w.mu.Unlock()
	here, there := net.Pipe()
	w.conns <- there
	return here, nil
}

func (w *wires) resolve(_ context.Context, _, host string) (ips []netip.Addr, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	answers := w.zone[host]
	if len(answers) == 0 {
		return nil, errors.New("no such host")
	} else if len(answers) > 1 {
		w.zone[host] = answers[1:]
	}
	for text := range strings.FieldsSeq(answers[0]) {
		ips = append(ips, netip.MustParseAddr(text))
	}
	return ips, nil
}

// newClient returns a client of a server whose certificate is for example.com.
func newClient(t *testing.T, o Options, secure bool, h http.HandlerFunc) (*Client, *wires) {
	w := &wires{conns: make(chan net.Conn), closed: make(chan struct{})}
	s := &httptest.Server{Listener: w, Config: &http.Server{Handler: h}}
	if secure {
		s.StartTLS()
		o.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		o.TLS.RootCAs.AddCert(s.Certificate())
	} else {
		s.Start()
	}
	o.Dial, o.Resolve = w.dial, w.resolve
	c := New(o)
	c.pools[0].Proxy = nil
	t.Cleanup(func() { c.Close(); s.Close() })
	return c, w
}

const (
	provider = "http://10.0.0.1"
	public   = "93.184.216.34"
	someID   = "12D3KooWDkNqEJNmreF3NYYFK1ws7Ra2fuW6cHBTu567SPV3LdYA"
)

func lan() Options {
	return Options{Rules: provideraddr.Rules{Subnets: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}}}
}

func hello() block.Block {
	b, _ := block.New([]byte("hello"), block.Prefix{Codec: cid.Raw})
	return b
}

func TestSplit(t *testing.T) {
	c := New(lan())
	for text, want := range map[string]string{
		"/dns4/example.com/tcp/443/https":                        "https://example.com",
		"/dns/example.com/https/p2p/" + someID:                   "https://example.com",
		"/ip4/" + public + "/tcp/8443/tls/sni/example.com/http":  "https://example.com:8443",
		"/ip6/2606:2800::1/tcp/443/tls/http":                     "https://[2606:2800::1]",
		"/ip4/10.0.0.1/tcp/443/http":                             "http://10.0.0.1:443",
		"/ip4/10.0.0.1/tcp/80/http":                              provider,
		"/ip4/10.0.1.1/tcp/443/https":                            "",
		"/dns4/127.0.0.1/tcp/443/https":                          "",
		"/dns4/a@example.com/tcp/443/https":                      "",
		"/dns4/example.com#/tcp/443/https":                       "",
		"/dns4/example.com/tcp/443/https/http-path/admin%2Fstop": "",
	} {
		if urls, _ := c.Split([]ma.Multiaddr{ma.StringCast(text)}); strings.Join(urls, " ") != want {
			t.Errorf("%s: got %q, want %q", text, urls, want)
		}
	}
}

func TestOnlyPermittedAddressesAreDialled(t *testing.T) {
	private := "127.0.0.1 ::1 0.0.0.0 :: 10.0.1.1 172.16.0.1 192.168.1.1 100.64.0.1 169.254.0.1 224.0.0.1 255.255.255.255 " +
		"fe80::1 fc00::1 ::ffff:127.0.0.1 ::7f00:1 64:ff9b::a00:101 64:ff9b:1::1 2002:7f00:1::"
	targets := []string{"https://inner.example.com", "http://example.com", "http://" + public, "file:///x"}
	for ip := range strings.FieldsSeq(private) {
		targets = append(targets, "https://"+net.JoinHostPort(ip, "443"))
	}
	var redirect atomic.Value
	c, w := newClient(t, lan(), true, func(w http.ResponseWriter, r *http.Request) {
		if w.Header().Set("Connection", "close"); r.Host == "example.com" {
			w.Write(hello().RawData())
		} else {
			http.Redirect(w, r, redirect.Load().(string)+r.URL.Path, http.StatusFound)
		}
	})
	w.zone = map[string][]string{"inner.example.com": {private}, "example.com": {private + " " + public}, "cdn.example.com": {public},
		"rebind.example.com": {public, "127.0.0.1"}}
	for _, target := range targets {
		redirect.Store(target)
		for _, url := range []string{target, "https://cdn.example.com"} {
			if _, err := c.fetchOnce(t.Context(), url, hello().Cid()); !errors.Is(err, errAddress) && !strings.Contains(fmt.Sprint(err), "unsupported scheme") {
				t.Errorf("%s by %s: %v", target, url, err)
			}
		}
	}
	for to, want := range map[string]string{"https://rebind.example.com": errAddress.Error(), "https://cdn.example.com": "redirects", "https://example.com": "<nil>"} {
		redirect.Store(to)
		if _, err := c.fetchOnce(t.Context(), "https://cdn.example.com", hello().Cid()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("redirect to %s: %v, want %s", to, err, want)
		}
	}
	if dialed := slices.Compact(w.dialed); !slices.Equal(dialed, []string{public + ":443"}) {
		t.Errorf("dialled %q", dialed)
	}
}

func answer(status int, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, text, status) }
}

func TestProviderWhoseServerNameDoesNotResolveIsDialledAtItsIP(t *testing.T) {
	c, w := newClient(t, Options{}, true, func(w http.ResponseWriter, _ *http.Request) { w.Write(hello().RawData()) })
	urls, _ := c.Split([]ma.Multiaddr{ma.StringCast("/ip4/" + public + "/tcp/443/tls/sni/example.com/http")})
	if _, err := c.Fetch(t.Context(), urls[0], hello().Cid()); err != nil || !slices.Equal(w.dialed, []string{public + ":443"}) {
		t.Errorf("error %v; dialled %q", err, w.dialed)
	}
}

func TestRefusedCIDDoesNotBackARouterOff(t *testing.T) {
	for _, status := range []int{http.StatusBadRequest, http.StatusUnprocessableEntity} {
		u, _ := provideraddr.ParseRouter("http://router.example")
		c, _ := newClient(t, Options{Routers: []*url.URL{u}}, false, answer(status, "no"))
		r := c.Routers()[0]
		for range r.FindProviders(t.Context(), hello().Cid()) {
		}
		if c.Stats().LookupsFailed != 1 || !r.server.backoffEnd().IsZero() {
			t.Errorf("status %d: %+v, backed off until %v", status, c.Stats(), r.server.backoffEnd())
		}
	}
}

func TestBadProvidersAreBackedOff(t *testing.T) {
	for name, x := range map[string]struct {
		answer  http.HandlerFunc
		backoff time.Duration
	}{
		"lacks it":           {http.NotFound, 0},
		"refuses it":         {answer(403, ""), 0},
		"refuses its CID":    {answer(400, "unknown hash"), 0},
		"lacks it, with 500": {answer(500, "ipld: could not find node"), 0},
		"fails":              {func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(500) }, backoffMin},
		"wrong bytes":        {func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("hellO")) }, corruptBackoff},
		"silent":             {func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, backoffMin},
		"busy":               {func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Retry-After", "90"); w.WriteHeader(429) }, 90 * time.Second},
		"endless": {func(w http.ResponseWriter, _ *http.Request) {
			for err := error(nil); err == nil; _, err = w.Write(make([]byte, 64<<10)) {
			}
		}, corruptBackoff},
		"trickles": {func(w http.ResponseWriter, r *http.Request) {
			for ; r.Context().Err() == nil; time.Sleep(time.Second) {
				w.Write([]byte("h"))
				w.(http.Flusher).Flush()
			}
		}, backoffMin},
	} {
		synctest.Test(t, func(t *testing.T) {
			var healed atomic.Bool
			c, _ := newClient(t, lan(), false, func(w http.ResponseWriter, r *http.Request) {
				if healed.Load() {
					w.Write(hello().RawData())
				} else {
					x.answer(w, r)
				}
			})
			began := time.Now()
			if _, err := c.Fetch(t.Context(), provider, hello().Cid()); err == nil || time.Since(began) > answerTime+time.Second {
				t.Errorf("%s: error %v after %s", name, err, time.Since(began))
			}
			healed.Store(true)
			time.Sleep(x.backoff - time.Millisecond)
			if _, err := c.Fetch(t.Context(), provider, hello().Cid()); errors.Is(err, errBackoff) != (x.backoff > 0) {
				t.Errorf("%s: just before the end of the backoff: %v", name, err)
			}
			time.Sleep(time.Millisecond)
			if b, err := c.Fetch(t.Context(), provider, hello().Cid()); err != nil || b.Cid() != hello().Cid() {
				t.Errorf("%s: after the backoff: %v", name, err)
			}
		})
	}
}

func TestTemporaryFailuresSayWhenToRetry(t *testing.T) {
	for _, x := range []struct {
		status     int // 0 breaks the connection
		retryAfter string
		wait       time.Duration // 0 is never
	}{
		{0, "", backoffMin}, {429, "", backoffMin}, {502, "", backoffMin}, {504, "junk", backoffMin},
		{429, "7", 7 * time.Second}, {503, "Sat, 01 Jan 2000 00:00:09 GMT", 9 * time.Second}, {503, "86400", backoffMax},
		{200, "", 0}, {403, "", 0}, {404, "", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, _ := newClient(t, lan(), false, func(w http.ResponseWriter, _ *http.Request) {
				if x.status == 0 {
					panic(http.ErrAbortHandler)
				}
				w.Header().Set("Retry-After", x.retryAfter)
				w.WriteHeader(x.status)
			})
			_, err := c.Fetch(t.Context(), provider, hello().Cid())
			retry, _ := errors.AsType[retryError](err)
			if wait := max(time.Until(retry.RetryAt()), 0); wait != x.wait || strings.Contains(err.Error(), hello().Cid().String()) {
				t.Errorf("%+v: retry in %s after %v", x, wait, err)
			}
		})
	}
}

func newRouter(t *testing.T, o Options, kind, body string) (*Router, *wires) {
	u, _ := provideraddr.ParseRouter("http://router.example/routing/v1/")
	o.Routers = []*url.URL{u}
	c, w := newClient(t, o, false, func(w http.ResponseWriter, r *http.Request) {
		if strings.Count(r.URL.Path, "/routing/v1/") != 1 || kind == "redirect" {
			http.Redirect(w, r, "http://elsewhere.example/", http.StatusFound)
			return
		}
		if filter := r.URL.Query().Get("filter-protocols"); strings.Contains(r.URL.Path, "/providers/") && filter != "unknown,"+protocolBitswap+","+protocolHTTP {
			t.Errorf("the filter is %q", filter)
		}
		w.Header().Set("Content-Type", kind)
		w.Write([]byte(body))
	})
	return c.Routers()[0], w
}

func TestRouterAnswers(t *testing.T) {
	const tcp, web = "/ip4/" + public + "/tcp/1", "/dns/example.com/tcp/443/https"
	record := func(rest string) string { return `{"Schema":"peer","ID":"` + someID + `",` + rest + "}" }
	good := record(`"Addrs":["/ip4/127.0.0.1/tcp/1","junk",null,"/dns/localhost/tcp/1","/unix/x","` + tcp + `","` + web + `"]`)
	for _, x := range []struct {
		kind, body string
		records    int
		addrs      string
		fails      bool
	}{
		{"application/json", `{"Providers":[null,7,{"Schema":"new"},{"Schema":"peer","ID":"x"},` + good + `]}`, 1, tcp + " " + web, false},
		{"application/json", `{"Providers":null}`, 0, "", false},
		{typeNDJSON, record(`"Protocols":["`+protocolHTTP+`"],"Addrs":["`+tcp+`","`+web+`"]`) + "\n" + record(`"Protocols":["graphsync"]`), 1, web, false},
		{typeNDJSON, strings.Repeat(good+"\n", 2*recordsMax), recordsMax, tcp + " " + web, false},
		{typeNDJSON, strings.Repeat(record(`"Protocols":["graphsync"]`), 2*recordsMax) + good, 1, tcp + " " + web, false},
		{typeNDJSON, good + "\n{", 1, tcp + " " + web, true},
		{typeNDJSON, `"` + strings.Repeat("x", answerSizeMax) + `"` + good, 0, "", true},
		{"text/html", "<html>", 0, "", true},
		{"redirect", "", 0, "", true},
	} {
		r, w := newRouter(t, Options{}, x.kind, x.body)
		records, addrs, failed := 0, "", false
		for p, err := range r.FindProviders(t.Context(), hello().Cid()) {
			if failed = err != nil; !failed {
				records, addrs = records+1, strings.Trim(fmt.Sprint(p.Addrs), "[]")
			}
		}
		if records != x.records || addrs != x.addrs || failed != x.fails || len(w.dialed) != 1 || r.server.backoffEnd().IsZero() == x.fails {
			t.Errorf("%.80s: %d records, the last at %q; failed: %t; dialled %q", x.body, records, addrs, failed, w.dialed)
		}
	}
}

func TestNameRecordsAreBounded(t *testing.T) {
	id, _ := peer.Decode(someID)
	r, _ := newRouter(t, Options{}, typeIPNS, strings.Repeat("x", nameSizeMax+1))
	if value, err := r.GetValue(t.Context(), "/ipns/"+string(id)); err == nil || value != nil {
		t.Errorf("%d bytes, error %v", len(value), err)
	}
	r, _ = newRouter(t, Options{}, "text/plain", "not found")
	if _, err := r.GetValue(t.Context(), "/ipns/"+string(id)); !errors.Is(err, routing.ErrNotFound) {
		t.Errorf("an unknown name: %v", err)
	}
}

func TestWithheldCIDsAreNotSent(t *testing.T) {
	o := lan()
	o.Withholds = func(cid.Cid) bool { return true }
	r, w := newRouter(t, o, typeNDJSON, "")
	_, err := r.c.Fetch(t.Context(), provider, hello().Cid())
	for _, findErr := range r.FindProviders(t.Context(), hello().Cid()) {
		err = errors.Join(err, findErr)
	}
	if !errors.Is(err, ErrWithheld) || len(w.dialed) > 0 {
		t.Errorf("error %v; dialled %q", err, w.dialed)
	}
}
