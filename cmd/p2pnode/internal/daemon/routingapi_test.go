package daemon_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/routingapi"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

func open(t *testing.T, o node.Options) *node.Node {
	o.Listen, o.NoMDNS, o.Network = []string{"/ip4/127.0.0.1/tcp/0"}, true, "test"
	n := must.Get(node.Open(t.Context(), o))
	t.Cleanup(func() { n.Close() })
	return n
}

func serveRouter(t *testing.T, n *node.Node, shows bool) string {
	s := httptest.NewServer(routingapi.New(n, func(ma.Multiaddr) bool { return shows }))
	t.Cleanup(s.Close)
	return s.URL
}

func add(t *testing.T, n *node.Node, text string, o node.AddOptions) cid.Cid {
	return must.Get(n.Add(t.Context(), strings.NewReader(text), o)).Cid
}

// A node without any peer finds content, peers and names through the router, and publishes a name there.
func TestClientWithoutDHT(t *testing.T) {
	ctx, hub := t.Context(), open(t, node.Options{})
	router := open(t, node.Options{Bootstrap: hub.Addrs()})
	c := add(t, router, "text", node.AddOptions{})
	theirs := must.Get(router.PublishName(ctx, c.String(), node.PublishOptions{}))
	n := open(t, node.Options{Routers: []string{serveRouter(t, router, true)}, ProviderSubnets: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}})

	if path, err := n.ResolveName(ctx, theirs.Name, node.ResolveOptions{}); path != "/ipfs/"+c.String() {
		t.Errorf("resolved to %q: %v", path, err)
	}
	own := must.Get(n.PublishName(ctx, c.String()+"/own", node.PublishOptions{}))
	if path, err := hub.ResolveName(ctx, own.Name, node.ResolveOptions{}); path != own.Value {
		t.Errorf("in the DHT, the name resolves to %q: %v", path, err)
	}
	if p, err := adapter.Of(n).LocatePeer(ctx, hub.ID()); err != nil || len(p.Addrs) == 0 {
		t.Errorf("located %v: %v", p, err)
	}
	if b, err := n.Session(ctx).Get(ctx, c); err != nil || string(b.RawData()) != "text" {
		t.Errorf("fetch: %v", err)
	}
}

func TestAnswersToStrangers(t *testing.T) {
	list := filepath.Join(t.TempDir(), "test.deny")
	const denied = "QmdWFA9FL52hx3j9EJZPQP1ZUH8Ygi5tLCX2cRDs6knSf8"
	if err := os.WriteFile(list, []byte("/ipfs/"+denied+"\n/ipns/"+denied), 0o600); err != nil {
		t.Fatal(err)
	}
	issuer := open(t, node.Options{})
	n := open(t, node.Options{Denylists: []string{list}, Bootstrap: issuer.Addrs()})
	received := add(t, issuer, "received", node.AddOptions{Share: &node.ShareOptions{}})
	must.Get(n.OpenTicket(t.Context(), must.Get(issuer.Ticket(t.Context(), received))))
	url, id := serveRouter(t, n, false)+"/routing/v1/", n.ID().String()
	for _, x := range []struct {
		method, path string
		status       int
		has, lacks   string
	}{
		{"GET", "providers/" + add(t, n, "public", node.AddOptions{}).String(), 200, id, "127.0.0.1"},
		{"GET", "providers/" + add(t, n, "private", node.AddOptions{Share: &node.ShareOptions{}}).String(), 200, "Providers", "12D3"},
		{"GET", "providers/" + received.String(), 200, "Providers", "12D3"},
		{"GET", "providers/" + denied, 410, "blocked", "12D3"},
		{"GET", "ipns/" + denied, 410, "blocked", "12D3"},
		{"GET", "peers/" + id, 200, id, "127.0.0.1"},
		{"GET", "providers/nonsense", 400, "", "12D3"},
		{"GET", "peers/" + strings.Repeat("Q", 9999), 400, "too long", "12D3"},
		{"PUT", "ipns/" + strings.TrimPrefix(must.Get(n.PublishName(t.Context(), "bafkqaaa", node.PublishOptions{Local: true})).Name, "/ipns/"), 400, "invalid", "12D3"},
		{"PUT", "providers/", 501, "", "12D3"},
		{"OPTIONS", "ipns/" + id, 204, "", "12D3"},
	} {
		request := must.Get(http.NewRequest(x.method, url+x.path, strings.NewReader("junk")))
		request.Header.Set("Content-Type", "application/vnd.ipfs.ipns-record")
		response := must.Get(http.DefaultClient.Do(request))
		body := string(must.Get(io.ReadAll(response.Body)))
		response.Body.Close()
		if response.StatusCode != x.status || !strings.Contains(body, x.has) || strings.Contains(body, x.lacks) || response.Header.Get("Access-Control-Allow-Origin") != "*" {
			t.Errorf("%s %.80s: %d %.200s", x.method, x.path, response.StatusCode, body)
		}
	}
}
