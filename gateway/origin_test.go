package gateway_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/gateway"
)

// loopbackRequest is a request as a loopback listener gets it from this machine.
func loopbackRequest(target, host string, headers ...string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, target, nil)
	r.RemoteAddr, r.Host = "127.0.0.1:4000", host
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Add(name, value)
	}
	return r
}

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
