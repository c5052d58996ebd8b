package gateway_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/boxo/path"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/content/denylist"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs"
)

// lists offers denylists to a gateway, as a node does.
type lists struct{ *denylist.Lists }

func (l lists) CheckPath(p unixfs.Path) error {
	return l.Lists.CheckPath(p.Root, strings.Join(p.Segments, "/"))
}

func denying(t *testing.T, rules ...string) lists {
	t.Helper()
	file := filepath.Join(t.TempDir(), "test.deny")
	if err := os.WriteFile(file, []byte(strings.Join(rules, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return lists{must.Get(denylist.Open(denylist.Options{Paths: []string{file}, Logger: slog.New(slog.DiscardHandler)}))}
}

const secret = "the denied bytes"

// wantNoSecret fails the test unless the answer is a refusal or an aborted stream, without the secret.
func (a answer) wantNoSecret(t *testing.T) {
	t.Helper()
	if bytes.Contains(a.body, []byte(secret)) || a.StatusCode != http.StatusGone && a.err == nil {
		t.Errorf("%s: status %d, error %v, body %.200q", a.Request.URL, a.StatusCode, a.err, a.body)
	}
}

func TestDenials(t *testing.T) {
	d := newDAG(t)
	bad := d.file([]byte(secret), 100, true)
	entries := map[string]ipld.Node{"bad.txt": bad}
	for i := range 40 {
		entries[fmt.Sprint("good", i)] = d.file([]byte(fmt.Sprint(i)), 100, true)
	}
	for kind, dir := range map[string]ipld.Node{"plain": d.directory(entries), "sharded": d.shards(entries)} {
		root := d.directory(map[string]ipld.Node{"dir": dir})
		fixed := "/ipfs/" + root.Cid().String()
		dns := zone{"_dnslink.a.example.": {"dnslink=/ipns/b.example"}, "_dnslink.b.example.": {"dnslink=" + fixed}}
		for _, c := range []struct{ rule, at string }{
			{"/ipfs/" + bad.Cid().Hash().B58String(), fixed},
			{fixed + "/dir/bad.txt", fixed},
			{fixed + "/dir/b*", "/ipns/a.example"},
			{"/ipns/a.example/dir/bad.txt", "/ipns/a.example"},
			{"/ipns/b.example/dir/bad.txt", "/ipns/a.example"},
		} {
			t.Run(kind+c.rule, func(t *testing.T) {
				o := gateway.Options{Denylist: denying(t, c.rule), DNS: dns}
				for _, s := range []*site{newSite(t, always(nothing(t)), d.memory(), o), newSite(t, always(d.memory()), missing(""), o)} {
					for _, rest := range []string{"", "/", "?format=raw", "?format=car", "?format=car&dag-scope=entity", "?format=tar"} {
						s.get(c.at+"/dir/bad.txt"+rest).want(t, 410, "Cache-Control: no-store", "Etag").wantText(t, "blocked and cannot be provided")
					}
					s.do(http.MethodHead, c.at+"/dir/./bad.txt").want(t, 410)
					s.get(c.at+"/dir/bad.txt", `If-None-Match: "`+bad.Cid().String()+`"`, "Range: bytes=1-2").want(t, 410)
					s.get(c.at+"/dir/bad.txt", "Accept: text/html").want(t, 410).wantText(t, "Content blocked")
					for _, rest := range []string{"/?format=car", "/?format=tar", "/dir/?format=car", "/dir/?format=tar"} {
						s.get(c.at + rest).wantNoSecret(t)
					}
					if a := s.get(c.at+"/dir/").want(t, 200).wantText(t, "good7", "40 entries"); bytes.Contains(a.body, []byte("bad.txt")) {
						t.Error("the listing has the denied entry")
					}
					s.get(c.at+"/dir/good7").want(t, 200).wantBody(t, []byte("7"))
				}
			})
		}
	}
}

// nothing is a network that must not be asked.
func nothing(t *testing.T) block.Getter { return forbidden{t} }

type forbidden struct{ t *testing.T }

func (f forbidden) Get(_ context.Context, c cid.Cid) (block.Block, error) {
	f.t.Errorf("%s was fetched", c)
	return block.Block{}, &block.NotFoundError{Cid: c}
}

func TestDeniedPartsAndNames(t *testing.T) {
	d := newDAG(t)
	leaf := d.file([]byte(secret), 100, true)
	file := d.file([]byte(strings.Repeat("x", 4096)+secret), 4096, true)
	site := d.directory(map[string]ipld.Node{"index.html": leaf})
	key, name := newName(t)
	s := newSite(t, always(nothing(t)), d.memory(), gateway.Options{
		Denylist: denying(t, "/ipfs/"+leaf.Cid().String(), "/ipns/"+name.Peer().String(), "/ipns/bad.example"),
		Names:    values{string(name.RoutingKey()): record(t, key, path.FromCid(file.Cid()), time.Minute)},
		Sites:    []string{"bad.example"}, DNS: zone{"_dnslink.bad.example.": {"dnslink=/ipfs/" + file.Cid().String()}},
	})
	for _, rest := range []string{"", "?format=car", "?format=car&dag-scope=entity", "?format=tar"} {
		s.get("/ipfs/" + file.Cid().String() + rest).wantNoSecret(t)
	}
	s.get("/ipfs/"+site.Cid().String()+"/").want(t, 410)
	s.get("/", "Host: "+leaf.Cid().String()+".ipfs.localhost").want(t, 410)
	s.get("/ipfs/"+leaf.Cid().String(), "Cache-Control: only-if-cached").want(t, 410)
	s.get("/ipns/"+name.String()).want(t, 410)
	s.get("/ipns/"+name.String()+"?format=ipns-record").want(t, 410)
	s.get("/x", "Host: bad.example").want(t, 410)
}

func TestRestrictedModes(t *testing.T) {
	d := newDAG(t)
	own, cached, absent := d.file([]byte("own"), 100, true), d.file([]byte("cached"), 100, true), d.file([]byte("absent"), 100, true)
	dir := d.directory(map[string]ipld.Node{"own": own, "absent": absent})
	hash, _ := multihash.Sum([]byte("a stranger's text"), multihash.IDENTITY, -1)
	local := d.memory()
	local.delete(absent.Cid())
	pinned := func(_ context.Context, c cid.Cid) (bool, error) { return c == own.Cid() || c == dir.Cid(), nil }
	for others, o := range map[int]gateway.Options{200: {NoFetch: true}, 404: {Serves: pinned}} {
		s := newSite(t, always(nothing(t)), local, o)
		for _, query := range []string{"", "?format=raw", "?format=car", "?format=tar"} {
			s.get("/ipfs/"+dir.Cid().String()+"/own"+query).want(t, 200)
			s.get("/ipfs/"+cached.Cid().String()+query).want(t, others)
			s.get("/ipfs/"+cid.NewCidV1(cid.Raw, hash).String()+query).want(t, others)
			s.get("/ipfs/"+dir.Cid().String()+"/absent"+query).want(t, 404, "Cache-Control: no-store").wantText(t, "only its own content")
			s.get("/ipfs/bafkqaaa"+query).want(t, 200)
			s.get("/ipfs/QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn/"+query).want(t, 200)
		}
		s.do(http.MethodHead, "/ipfs/"+cached.Cid().String()).want(t, others)
		s.get("/ipfs/"+absent.Cid().String(), "Accept: text/html").want(t, 404).wantText(t, "not hosted here")
		s.get("/ipfs/"+dir.Cid().String()+"?format=car").want(t, 200).wantBroken(t)
	}
}
