package gateway_test

import (
	"bytes"
	"fmt"
	"html"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/boxo/gateway/assets"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/gateway"
)

const browser = "Accept: text/html,application/xhtml+xml,*/*;q=0.8"

// TestPages: people read what is wrong and what to do, programs get a line.
func TestPages(t *testing.T) {
	d := newDAG(t)
	f := d.file([]byte("x"), 100, true)
	dir := d.directory(map[string]ipld.Node{"f": f, "empty": d.directory(nil)}).Cid().String()
	nobody := d.file([]byte("nobody has this"), 100, true).Cid()
	local := d.memory()
	local.delete(nobody)
	s := newSite(t, always(missing("no providers")), local, gateway.Options{LocalhostInPlace: true})
	for _, c := range []struct {
		target, host string
		status       int
		page, line   string
	}{
		{"/", "127.0.0.1", 200, `<form action="/ipfs/"`, ""},
		{"/", "localhost:1", 200, `<form action="/ipfs/"`, ""},
		{"/ipfs/" + dir + "/empty/", "127.0.0.1", 200, "This folder is empty", ""},
		{"/ipfs/" + dir + "/none", "127.0.0.1", 404, "File not found", `no link named "none"`},
		{"/ipfs/nonsense", "127.0.0.1", 400, "must contain a complete CID", "invalid cid"},
		{"/ipfs/" + nobody.String(), "127.0.0.1", 504, "Content not available", "no providers"},
		{"/ipfs/" + dir, "files.example.org:80", 403, "p2pnode config set gateway_hosts files.example.org", "p2pnode config set gateway_hosts files.example.org"},
	} {
		page := s.get(c.target, "Host: "+c.host, browser).want(t, c.status, "Content-Type: text/html").wantText(t, c.page)
		if text := string(page.body); strings.Contains(text, "https://") || strings.Contains(text, "<script") || strings.Contains(text, "src=") {
			t.Errorf("%s: the page has something from elsewhere, or a script", c.target)
		}
		if c.line != "" {
			s.get(c.target, "Host: "+c.host).want(t, c.status, "Content-Type: text/plain; charset=utf-8").wantText(t, c.line)
		}
	}
	s.get("/ipfs/"+nobody.String()).want(t, 504, "Retry-After: 60", "Cache-Control: no-store")
}

func TestMissingFileLinksToItsFolder(t *testing.T) {
	d := newDAG(t)
	root := cid.NewCidV1(cid.DagProtobuf, d.directory(map[string]ipld.Node{"f": d.file([]byte("x"), 100, true)}).Cid().Hash()).String()
	s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{})

	s.get("/ipfs/"+root+"/none", "Host: 127.0.0.1", browser).want(t, 404).wantText(t, `href="/ipfs/`+root+`/">Open the parent`)
	s.get("/iphone.html", "Host: "+root+".ipfs.localhost", browser).want(t, 404).wantText(t, `href="/">Open the parent`)
}

// TestForm opens what people paste.
func TestForm(t *testing.T) {
	d := newDAG(t)
	c := d.file([]byte("x"), 100, true).Cid().String()
	s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{})
	for text, want := range map[string]string{
		c: "/ipfs/" + c, " " + c + "/a b\n": "/ipfs/" + c + "/a%20b", "/ipfs/" + c + "/a": "/ipfs/" + c + "/a", "ipfs/" + c: "/ipfs/" + c,
		"https://gw.example/ipfs/" + c + "/a?x=1": "/ipfs/" + c + "/a?x=1", "https://" + c + ".ipfs.gw.example/a": "/ipfs/" + c + "/a",
		"/ipns/example.org/a": "/ipns/example.org/a", "ipfs://" + c + "/a": "/ipfs/" + c + "/a",
	} {
		a := s.get("/ipfs/?uri=" + url.QueryEscape(text))
		if got := a.Header.Get("Location"); got != want || a.StatusCode/100 != 3 {
			t.Errorf("%q: status %d, to %q, want %q", text, a.StatusCode, got, want)
		}
	}
	for _, text := range []string{"", "photo.jpg", "/ipns/", "//evil.example/"} {
		s.get("/ipfs/?uri="+url.QueryEscape(text)).want(t, 400, "Location")
	}
}

// TestListingLinks compares the links of a listing with those of boxo's page, which programs read.
func TestListingLinks(t *testing.T) {
	d := newDAG(t)
	f := d.file([]byte("x"), 100, true)
	sub := map[string]ipld.Node{"a b+c&d=e%20#?.txt": f, "ü.txt": f, `q"uote's<b>`: f}
	root := d.directory(map[string]ipld.Node{"sub dir": d.directory(sub)}).Cid().String()
	s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{})
	at := "/ipfs/" + root + "/sub dir/"
	theirs := assets.DirectoryTemplateData{Path: at, Breadcrumbs: assets.Breadcrumbs(at, false), BackLink: "../"}
	for name := range sub {
		theirs.Listing = append(theirs.Listing, assets.DirectoryItem{Name: name, Path: path.Join(at, name)})
	}
	var want bytes.Buffer
	if err := assets.DirectoryTemplate.Execute(&want, theirs); err != nil {
		t.Fatal(err)
	}
	page := s.get((&url.URL{Path: at}).String()).want(t, 200)
	links := regexp.MustCompile(`<a href="/[^>]*>[^<]*</a>`)
	a, b := links.FindAllString(string(page.body), -1), links.FindAllString(want.String(), -1)
	slices.Sort(a)
	slices.Sort(b)
	if !slices.Equal(a, b) {
		t.Errorf("links\n%s\nwant\n%s", strings.Join(a, "\n"), strings.Join(b, "\n"))
	}
	// Behind the hashes, files have their names.
	saves := regexp.MustCompile(`href="([^"]*\?filename=[^"]*)"`).FindAllStringSubmatch(string(page.body), -1)
	if len(saves) != len(sub) {
		t.Fatalf("%d links by hash, want %d", len(saves), len(sub))
	}
	for _, save := range saves {
		u, err := url.Parse(html.UnescapeString(save[1]))
		if err != nil || sub[u.Query().Get("filename")] == nil {
			t.Errorf("%s saves as %q, %v", save[1], u.Query().Get("filename"), err)
		}
		s.get(html.UnescapeString(save[1])).want(t, 200).wantBody(t, []byte("x"))
	}
}

// A program takes each quoted link that is relative, or lies below the page, for an entry, and a final slash for a folder.
func TestProgramsReadAListing(t *testing.T) {
	d := newDAG(t)
	f := d.file([]byte("x"), 100, false)
	entries := map[string]ipld.Node{"year=2024": d.directory(map[string]ipld.Node{"a": f})}
	want := []string{"year=2024/"}
	for i := range 250 {
		entries[fmt.Sprint(i)] = f
		want = append(want, fmt.Sprint(i))
	}
	at := "/ipfs/" + d.directory(map[string]ipld.Node{"set": d.directory(entries)}).Cid().String() + "/set/"

	s := newSite(t, always(d.memory()), &memory{}, gateway.Options{}) // no block is local
	var got []string
	for _, link := range regexp.MustCompile(`<a [^>]*href="([^"]*)"`).FindAllStringSubmatch(string(s.get(at).want(t, 200).body), -1) {
		if name := strings.TrimPrefix(link[1], at); !strings.HasPrefix(name, "/") && name != "../" {
			got = append(got, name)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("entries %v, want %v", got, want)
	}
}

// TestLongListing has parts that are found by how names begin, in the order of people.
func TestLongListing(t *testing.T) {
	d := newDAG(t)
	f := d.file([]byte("x"), 100, true)
	entries := map[string]ipld.Node{}
	for i := range 450 {
		entries[fmt.Sprintf("Page %d.txt", i+1)] = f
	}
	dir := "/ipfs/" + d.shards(entries).Cid().String() + "/"
	s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{})
	a := s.get(dir).want(t, 200).wantText(t, "450 entries", `<a href=#part5>Page 401</a>`, `<h2 id="part5"`)
	if text := string(a.body); strings.Index(text, ">Page 9.txt<") > strings.Index(text, ">Page 10.txt<") {
		t.Error("9 comes after 10")
	}
	s.get(dir, "If-None-Match: "+a.Header.Get("Etag")).want(t, 304, "Etag: "+a.Header.Get("Etag"))
}
