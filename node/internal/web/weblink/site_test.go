package weblink_test

import (
	"archive/zip"
	"fmt"
	"html"
	"io/fs"
	"mime"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/rangetest"
	"github.com/p2pnode/p2pnode/node"
)

func unzip(archive, path string) string {
	return string(must.Get(fs.ReadFile(must.Get(zip.NewReader(strings.NewReader(archive), int64(len(archive)))), path)))
}

func TestRanges(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		data := noise(1<<20 + 5)
		link := sender.link(server, sender.share(node.ShareOptions{Name: "top"}, files{"sub/a": data, "empty": ""}))
		server.get(200, strings.ToUpper(link))
		server.expect(data[1<<20:][:2], 206, link+"f/sub/a", "Range", "bytes=1048576-1048577")
		server.expect("", 200, link+"f/empty")
		archive := server.get(200, link+"zip/").Body.String()
		if unzip(archive, "top/sub/a") != data || unzip(server.get(200, link+"zip/sub").Body.String(), "sub/a") != data {
			w.Error("an archive has other bytes")
		}
		for url, whole := range map[string]string{link + "zip/": archive, link + "f/sub/a": data} {
			h := server.get(200, url).Header()
			if h.Get("Content-Length") != fmt.Sprint(len(whole)) {
				w.Errorf("%s: %v", url, h)
			}
			for _, from := range []int{0, 1, 300e3, len(whole) - 1} {
				server.expect(whole[from:], 206, url, "Range", fmt.Sprintf("bytes=%d-", from), "If-Range", h.Get("ETag"))
			}
			server.expect(whole[len(whole)-9:], 206, url, "Range", "bytes=-9")
			server.expect(whole, 200, url, "Range", "bytes=5-", "If-Range", `"other"`)
			rangetest.Run(w.T, server.do, url, []byte(whole))
			server.get(416, url, "Range", fmt.Sprintf("bytes=%d-", len(whole)))
			server.get(412, url, "If-Match", `"other"`)
		}
	})
}

func TestKeyOpensOneShareWhileItsTicketLives(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		data := noise(1 << 20)
		other := sender.share(node.ShareOptions{Expires: time.Now().Add(time.Minute)}, files{"b": "other"})
		brief, root := sender.link(server, other), must.Get(ticket.Parse(other)).Root.String()
		server.expect("other", 200, brief+"f/b")
		unknown := server.get(404, "/s/aaaaaaaaaaaaaaaaaaaaaaaaaa/").Body.String()
		for _, o := range []node.ShareOptions{{}, {Public: true}} {
			data += "more"
			text := sender.share(o, files{"a": data})
			link := sender.link(server, text)
			server.expect(data, 200, link+"f/a")
			for _, path := range []string{"f/b", "f/" + root, "f/../../" + root, "f/%2e%2e/a", "f//ipfs/" + root, "f/a/b", "f/%00", "ipfs/" + root} {
				server.get(404, link+path)
			}
			if server != sender {
				sender.get(404, link)
			}
			withdraw := func() {
				if must.Get(sender.Withdraw(w.Context(), text)); server != sender {
					time.Sleep(2 * time.Second)
				}
			}
			if got := server.getDuring(link+"f/a", withdraw); len(got) == len(data) {
				w.Error("a download outlasts its ticket")
			}
			sender.share(o, files{"a": data})
			server.expect(unknown, 404, link)
		}
		time.Sleep(time.Until(must.Get(ticket.Parse(other)).Expires))
		for _, url := range []string{brief, brief + "f/b", "/", "/s/", "/ipfs/" + root, "/s/" + root, "/s/" + other} {
			server.expect(unknown, 404, url)
		}
	})
}

// curlOf returns the file and the URL of a page's command, which must hold nothing that a shell interprets.
func (w *world) curlOf(page string) (file, url string) {
	m := regexp.MustCompile(`<code>curl -f -C - -o ([\pL\w][\pL\w.-]*) "([\w:/.%~?=-]+)"</code>`).FindStringSubmatch(html.UnescapeString(page))
	if m == nil {
		w.Fatalf("no plain command in %s", page)
	}
	return m[1], m[2]
}

func TestNamesStayText(t *testing.T) {
	inWorld(t, func(w *world) {
		m := w.machine(node.Options{})
		for _, name := range []string{`"><script>.html`, "'; $(id) `id` $HOME!", "a\r\nSet-Cookie: b", "-o", ".bashrc", "a\u202egpj.exe", "é 日本+%2F#?.svg", "\xff", `a\b`} {
			link := m.link(m, m.share(node.ShareOptions{Name: name}, files{name: "<svg/>"}))
			page := m.get(200, link).Body.String()
			url := regexp.MustCompile(`<li><a href="(.*?)"`).FindStringSubmatch(page)[1]
			w.curlOf(page)
			_, direct := w.curlOf(m.get(200, strings.Replace(url, "/f/", "/d/", 1)).Body.String())
			m.expect("<svg/>", 200, direct)
			h := m.get(200, url).Header()
			kind, params, err := mime.ParseMediaType(h.Get("Content-Disposition"))
			if err != nil || kind != "attachment" || strings.ContainsAny(params["filename"], "\r\n\\\u202e") ||
				!strings.HasPrefix(h.Get("Content-Type"), "application/") || strings.Contains(h.Get("Content-Type"), "ml") ||
				strings.Contains(page, "<script") {
				w.Errorf("%q: %v\n%s", name, h, page)
			}
		}
	})
}

func TestDenylistOfHost(t *testing.T) {
	inWorld(t, func(w *world) {
		sender, list := w.machine(node.Options{}), filepath.Join(w.TempDir(), "a.deny")
		text := sender.share(node.ShareOptions{}, files{"bad": "1", "good": "2"})
		must.Do(os.WriteFile(list, fmt.Appendf(nil, "/ipfs/%s/bad\n", must.Get(ticket.Parse(text)).Root), 0o600))
		host := w.machine(node.Options{Denylists: []string{list}}).hostFor(sender.ID())
		link := sender.link(host, text)
		host.expect("2", 200, link+"f/good")
		host.get(410, link+"f/bad")
		host.get(410, link+"t/bad")
		host.get(410, link+"v/bad")
		host.get(410, link+"zip/")
		if strings.Contains(host.get(200, link).Body.String(), "f/bad") {
			w.Error("the page lists a denied file")
		}
	})
}

func TestLiveLinkMixesNoVersions(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		publish := func(data string) string {
			return sender.share(node.ShareOptions{Name: "top", Live: "top"}, files{"a": data, "b": data[:3]})
		}
		first := noise(8 << 20) // more than a download reads ahead
		link := sender.link(server, publish(first))
		file, url := w.curlOf(server.get(200, link).Body.String())
		tag := server.get(206, url, "Range", "bytes=1-2").Header().Get("ETag")
		archive := server.getDuring(link+"zip/", func() {
			publish("second")
			if server == sender { // its own download holds even a version that the share has dropped
				publish("third")
			}
			must.Get(sender.GC(w.Context(), node.GCOptions{}))
		})
		if unzip(archive, "top/a") != first || unzip(archive, "top/b") != first[:3] {
			w.Error("a running download has changed its version")
		}
		publish("last")
		server.expect("last", 200, link+"f/a")
		server.get(412, url, "Range", "bytes=5-")
		server.get(412, link+"zip/", "Range", "bytes=5-", "If-Match", tag)
		server.get(200, link+"zip/", "Range", "bytes=5-", "If-Range", tag)
		server.get(412, link+"zip/", "Range", "bytes=5-")
		if next, _ := w.curlOf(server.get(200, link).Body.String()); next == file {
			w.Errorf("curl would append a new version to %s", file)
		}
	})
}
