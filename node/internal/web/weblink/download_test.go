package weblink_test

import (
	"archive/zip"
	"io"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

const browser = "text/html,*/*"

func entriesOf(archive string) []*zip.File {
	return must.Get(zip.NewReader(strings.NewReader(archive), int64(len(archive)))).File
}

func TestAddressNamesItsVersion(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		publish := func(data string) string {
			return sender.share(node.ShareOptions{Name: "top", Live: "top"}, files{"a": data, "link": "-> a", "same": "unchanged"})
		}
		link := sender.link(server, publish("first"))
		file, same := server.href(link, "/f/a"), server.href(link, "/f/same")
		changing := []string{file, server.href(link, "/f/link"), server.href(link, "/zip/")}
		server.expect("rst", 206, file, "Range", "bytes=2-")
		publish("other")
		for _, url := range changing {
			server.get(412, url)
			server.get(412, url, "Range", "bytes=2-")
			server.get(412, url, "Range", "bytes=2-", "Accept", browser)
		}
		server.expect("changed", 206, same, "Range", "bytes=2-")
		server.expect("her", 206, server.href(link, "/f/a"), "Range", "bytes=2-")

		// A browser with an old page gets the newest version, and resumes by its tag.
		server.expect("other", 200, file, "Accept", browser)
		server.expect("other", 200, file, "Range", "bytes=2-", "If-Range", `"first"`)
		server.expect("her", 206, file, "Range", "bytes=2-", "If-Range", server.get(200, file, "Accept", browser).Header().Get("ETag"))

		// An address without a version gives only whole files.
		server.expect("other", 200, link+"f/a")
		server.expect("other", 200, link+"f/a", "Range", "bytes=0-1")
		server.get(412, link+"f/a", "Range", "bytes=2-")
		server.get(412, link+"f/a", "Range", "bytes=2-", "If-Match", "*")
	})
}

func TestArchiveKeepsItsBytes(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		text := sender.share(node.ShareOptions{Name: "top"}, files{"why?": "1"})
		made := time.Now()
		link := sender.link(server, text)
		url := server.href(link, "/zip/")
		archive := server.get(200, url)
		if e := entriesOf(archive.Body.String())[1]; e.Modified.Sub(made).Abs() > 2*time.Second || strings.Contains(e.Name, "?") {
			w.Errorf("%q is dated %v", e.Name, e.Modified)
		}
		time.Sleep(time.Minute)
		sender.link(server, text)
		server.expect(archive.Body.String()[9:], 206, url, "Range", "bytes=9-")

		server.expect(archive.Body.String(), 200, link+"zip/")
		server.get(412, link+"zip/?version=00000000", "Range", "bytes=9-")
	})
}

func TestSymlinksNeverDownloadAsText(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		content := files{"sub/photo": "photo", "best": "-> ./sub//photo", "dir": "-> sub", "chain": "-> dir/../best", "sub/up": "-> ../best"}
		broken := files{"out": "-> ../sub/photo", "absolute": "-> /sub/photo", "dangling": "-> none", "loop": "-> loop", "below": "-> best/x"}
		maps.Copy(content, broken)
		link := sender.link(server, sender.share(node.ShareOptions{Name: "top"}, content))
		for _, url := range []string{server.href(link, "/f/best"), server.href(link, "/f/chain"), server.href(server.href(link, "/d/dir"), "/f/dir/up")} {
			server.expect("photo", 200, url)
		}
		for name := range broken {
			server.get(404, link+"f/"+name)
			if url := server.href(link, "/"+name); url != "" {
				w.Errorf("the page offers %s", url)
			}
		}
		for page, want := range map[string]string{link: "top/best top/chain top/sub/photo top/sub/up", link + "d/dir": "dir/photo"} {
			var names []string
			for _, e := range entriesOf(server.get(200, server.href(page, "/zip/")).Body.String()) {
				if e.Mode().IsDir() {
					continue
				}
				names = append(names, e.Name)
				if got := string(must.Get(io.ReadAll(must.Get(e.Open())))); got != "photo" {
					w.Errorf("%s holds %q", e.Name, got)
				}
			}
			if got := strings.Join(names, " "); got != want {
				w.Errorf("the archive has %s, want %s", got, want)
			}
		}
	})
}

func TestTypesNamesAndOrder(t *testing.T) {
	inWorld(t, func(w *world) {
		m := w.machine(node.Options{})
		const opaque = "application/octet-stream"
		types := files{"a.JPG": "image/jpeg", "Part 10.pdf": "application/pdf", "Part 2.pdf": "application/pdf", "a.html": opaque, "a.js": opaque, "a.svg": opaque, "a.xhtml": opaque, "Ü 1": opaque}
		link := m.link(m, m.share(node.ShareOptions{}, types))
		for name, want := range types {
			if got := m.get(200, link+"f/"+strings.ReplaceAll(name, " ", "%20")).Header().Get("Content-Type"); got != want {
				w.Errorf("%s has the type %s", name, got)
			}
		}
		if got := m.get(200, link+"f/Ü%201").Header().Get("Content-Disposition"); got != `attachment; filename="_ 1"; filename*=UTF-8''%C3%9C%201` {
			w.Error(got)
		}
		_, page, _ := strings.Cut(m.get(200, link).Body.String(), `class="card rows"`) // the gallery comes before
		if strings.Index(page, "a.js") > strings.Index(page, "Part 2") || strings.Index(page, "Part 2") > strings.Index(page, "Part 10") {
			w.Errorf("wrong order in %s", page)
		}
	})
}

func TestPageAtHostFetchesNoContent(t *testing.T) {
	inWorld(t, func(w *world) {
		sender, photo := w.machine(node.Options{}), noise(100e3)
		host := w.machine(node.Options{}).hostFor(sender.ID())
		sender.modified = time.Now() // the content then lies in the file's node
		for _, content := range []files{{"": photo}, {"a.jpg": photo, "example.org/b": noise(10e3)}} {
			text := sender.share(node.ShareOptions{}, content)
			link := sender.link(host, text)
			host.get(200, link)
			if root := must.Get(ticket.Parse(text)).Root; !adapter.Of(sender.Node).IsLinkHost(host.ID(), root) || adapter.Of(sender.Node).IsLinkHost(sender.ID(), root) {
				w.Error("the sender does not know its host")
			}
			if len(content) > 1 && host.href(link+"f/example.org", "/f/example.org/b", "Accept", browser) == "" {
				w.Error("a folder that looks like a file does not open")
			}
		}
		if _, err := host.Local().Get(w.Context(), must.Get(ticket.Parse(sender.share(node.ShareOptions{}, files{"": photo}))).Root); err == nil {
			w.Error("the host has fetched the photo")
		}
	})
}
