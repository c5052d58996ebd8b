package gateway_test

import (
	"net/url"
	"testing"

	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/gateway"
)

func TestEveryRedirectKeepsTheQuery(t *testing.T) {
	d := newDAG(t)
	text := func(s string) ipld.Node { return d.file([]byte(s), 1000, true) }
	site := d.directory(map[string]ipld.Node{
		"search":     d.directory(map[string]ipld.Node{"index.html": text("<!doctype html><p>search")}),
		"_redirects": text("/old /search/ 301\n/tagged /search/?q=rule#top 302\n"),
	})
	root := cid.NewCidV1(cid.DagProtobuf, site.Cid().Hash()).String()
	record := d.block([]byte("\xa1\x61a\x01"), cid.DagCBOR).String()
	const (
		peerID = "12D3KooWRBy97UB99e3J6hiPesre1MZeuNQvfan4gBziswrRJsNK"
		name   = "k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8"
	)
	own := root + ".ipfs.localhost"
	s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{LocalhostInPlace: true, Hosts: []string{"gw.example"}})
	for _, query := range []string{"q=caf%C3%A9%20au%20lait", "z=1&a=b+c&flag", "q=a/b?c,d;e", "uri=https%3A%2F%2Fexample.org&q=%25"} {
		for _, c := range []struct{ kind, host, target, before, after string }{
			{"slash", "127.0.0.1", "/ipfs/" + root + "/search", "/ipfs/" + root + "/search/?", ""},
			{"slash at a subdomain", own, "/search", "/search/?", ""},
			{"slash after a record", "127.0.0.1", "/ipfs/" + record, "/ipfs/" + record + "/?", ""},
			{"subdomain", "gw.example", "/ipfs/" + root + "/search/", "http://" + root + ".ipfs.gw.example/search/?", ""},
			{"page at localhost", "localhost", "/ipfs/" + root + "/search/", "http://" + own + "/search/?", ""},
			{"rules at localhost", "localhost", "/ipfs/" + root + "/old", "http://" + own + "/old?", ""},
			{"double namespace", "127.0.0.1", "/ipfs/ipfs/" + root, "/ipfs/" + root + "?", ""},
			{"peer ID", "127.0.0.1", "/ipns/" + peerID, "/ipns/" + name + "?", ""},
			{"rule", own, "/old", "/search/?", ""},
			{"rule with a query", own, "/tagged", "/search/?q=rule&", "#top"},
		} {
			a := s.get(c.target+"?"+query, "Host: "+c.host, "Accept: text/html")
			if got, want := a.Header.Get("Location"), c.before+query+c.after; got != want || a.StatusCode/100 != 3 {
				t.Errorf("%s: status %d to %q, want a redirect to %q", c.kind, a.StatusCode, got, want)
			}
		}
		s.get("/search/?"+query, "Host: "+own).want(t, 200).wantText(t, "search")
		rest := root + "/a%20b/?" + query + "#top"
		for _, scheme := range []string{"ipfs://", "IPFS://", "ipfs:"} {
			s.get("/ipfs/?uri="+url.QueryEscape(scheme+rest)).want(t, 301, "Location: /ipfs/"+rest)
		}
		s.get("/ipfs/?uri="+url.QueryEscape("https://gw.example/ipfs/"+rest)).want(t, 303, "Location: /ipfs/"+rest)
	}
}

func TestRangesBesideURIParameter(t *testing.T) {
	d := newDAG(t)
	target := "/ipfs/" + d.file([]byte("0123456789"), 4, true).Cid().String() + "?uri=x"
	s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{})

	tag := s.get(target).want(t, 200).Header.Get("Etag")
	s.get(target, "Range: bytes=2-3", "If-Range: "+tag).want(t, 206).wantBody(t, []byte("23"))
	s.get(target, "Range: bytes=50-60,4-5").want(t, 206).wantBody(t, []byte("45"))
}
