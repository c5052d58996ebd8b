package gateway_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/gateway"
)

// loopbackRequest is a request as a loopback listener gets it from this machine.
func loopbackRequest(target, host string, headers ...string) *http.Request {
	ctx := context.WithValue(context.Background(), http.LocalAddrContextKey, loopbackConn().RemoteAddr())
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	r.RemoteAddr, r.Host = loopbackConn().LocalAddr().String(), host
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Add(name, value)
	}
	return r
}

// loopbackConn returns the client's end of a connection that stays open, so that the gateway finds its user.
var loopbackConn = sync.OnceValue(func() net.Conn {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		panic(err)
	}
	return struct {
		net.Conn
		kept net.Listener // from the garbage collector, which would close it
	}{c, l}
})

func respond(h http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func TestSiteServesNoForeignContent(t *testing.T) {
	d := newDAG(t)
	root := d.directory(map[string]ipld.Node{"index.html": d.file([]byte("the blog"), 100, true)}).Cid().String()
	c := d.block([]byte("foreign page"), cid.Raw).String()
	dns := zone{"_dnslink.blog.org.": {"dnslink=/ipfs/" + root}, "_dnslink.other.org.": {"dnslink=/ipfs/" + c}}
	for _, sites := range [][]string{{"blog.org", "down.org", "other.org"}, {"*"}} {
		h, err := gateway.New(always(missing("no peers")), d.memory(), gateway.Options{
			DNS: dns, Sites: sites, PathHosts: []string{"files.org"}, Hosts: []string{"gw.org"},
		})
		if err != nil {
			t.Fatal(err)
		}
		refuses := func(r *http.Request) {
			t.Helper()
			asked := r.Header.Clone()
			if w := respond(h, r); strings.Contains(w.Body.String(), "foreign page") {
				t.Errorf("sites %q: %s %s with %v serves foreign content", sites, r.Host, r.RequestURI, asked)
			}
		}
		for _, site := range []string{"blog.org", "down.org", "DOWN.org", "down.org.:8080", root + ".ipfs.gw.org", "blog-org.ipns.gw.org"} {
			for _, target := range []string{"/", "/ipfs/" + c, "/ipns/other.org", "/../../ipfs/" + c, "/a/..%2F..%2f%2e%2e/ipfs/" + c, "/../" + c, "/../other.org"} {
				refuses(loopbackRequest(target, site))
				for _, name := range []string{"127.0.0.1", "files.org", "other.org", c + ".ipfs.gw.org"} {
					refuses(loopbackRequest(target, site, "X-Forwarded-Host: "+name))
					refuses(loopbackRequest(target, site, "Forwarded: host="+name))
					refuses(loopbackRequest(target, "127.0.0.1", "X-Forwarded-Host: "+name+", "+site))
					refuses(loopbackRequest(target, "127.0.0.1", "X-Forwarded-Host: "+name, "X-Forwarded-Host: "+site))
				}
			}
		}
		refuses(loopbackRequest("http://files.org/ipfs/"+c, "files.org"))
		refuses(loopbackRequest("/", "files.org", "X-Forwarded-Host: "+c+".ipfs.localhost"))
		for _, r := range []*http.Request{
			loopbackRequest("/", "127.0.0.1", "X-Forwarded-Host: blog.org"),
			loopbackRequest("/", "files.org", "X-Forwarded-Host: blog.org"),
			loopbackRequest("/a/../index.html", "blog.org", "X-Forwarded-Host: files.org"),
		} {
			if w := respond(h, r); w.Body.String() != "the blog" {
				t.Errorf("sites %q: %s %s: status %d, %q", sites, r.Host, r.RequestURI, w.Code, w.Body)
			}
		}
	}
}

// ownersOnly has its blocks only for the owner's requests.
type ownersOnly struct{ block.Getter }

func (o ownersOnly) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if !gateway.FromOwner(ctx) {
		return block.Block{}, &block.NotFoundError{Cid: c}
	}
	return o.Getter.Get(ctx, c)
}

func TestOnlyTheOwnerGetsPrivateBlocks(t *testing.T) {
	d := newDAG(t)
	dir := "/ipfs/" + d.directory(map[string]ipld.Node{"f": d.file([]byte("private"), 100, true), "big": d.file(noise(3000), 100, true)}).Cid().String()
	private := ownersOnly{d.memory()}
	open := func(local block.Getter, o gateway.Options) http.Handler {
		h, err := gateway.New(always(private), local, o)
		if err != nil {
			t.Fatal(err)
		}
		return h
	}
	for _, local := range []block.Getter{private, &memory{}} {
		h := open(local, gateway.Options{PathHosts: []string{"files.org"}, LocalhostInPlace: true})
		for _, at := range []string{"/f", "/big", "/", "?format=car", "?format=tar", "?format=raw"} {
			for _, host := range []string{"127.0.0.1:8080", "[::1]", "localhost"} {
				if w := respond(h, loopbackRequest(dir+at, host)); w.Code != http.StatusOK {
					t.Errorf("the owner gets %d for %s at %s", w.Code, at, host)
				}
			}
			with := func(headers ...string) *http.Request { return loopbackRequest(dir+at, "127.0.0.1", headers...) }
			remote, old, unknown := with(), with(), with().WithContext(t.Context())
			remote.RemoteAddr, old.ProtoMinor = "192.0.2.1:4000", 0
			for i, r := range []*http.Request{
				remote, old, unknown, loopbackRequest(dir+at, "files.org"), loopbackRequest("http://127.0.0.1"+dir+at, "127.0.0.1"),
				with("X-Forwarded-Host: localhost"), with("X-Forwarded-For: 127.0.0.1"), with("X-Forwarded-Proto: https"),
				with("Forwarded: for=_hidden"), with("Via: 1.1 proxy"), with("X-Real-IP: 127.0.0.1"),
			} {
				if w := respond(h, r); w.Code != http.StatusGatewayTimeout {
					t.Errorf("request %d for %s gets %d", i, at, w.Code)
				}
			}
		}
	}
	if w := respond(open(private, gateway.Options{LocalNetwork: true}), loopbackRequest(dir+"/f", "127.0.0.1")); w.Code != http.StatusGatewayTimeout {
		t.Errorf("a gateway that listens beyond loopback answers %d", w.Code)
	}
}
