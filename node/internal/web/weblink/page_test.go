package weblink_test

import (
	"fmt"
	"html"
	"image"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// all returns the first group of each match on a page.
func (m *machine) all(page, pattern string) (found []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(m.get(200, page).Body.String(), -1) {
		found = append(found, html.UnescapeString(match[1]))
	}
	return found
}

func TestPagesHaveEachEntryOnceAndInOrder(t *testing.T) {
	inWorld(t, func(w *world) {
		long := strings.Repeat("x", 200) // so that the folder is sharded
		album := make(files)
		var want [2][]string
		for kind, extension := range []string{"jpg", "pdf"} {
			for i := range 1010 {
				name := fmt.Sprintf("%d %s.%s", i, long, extension)
				album[name] = "content"
				want[kind] = append(want[kind], name)
			}
		}
		m := w.machine(node.Options{})
		link := m.link(m, m.share(node.ShareOptions{}, album))

		var got [2][]string
		for next := []string{link}; len(next) > 0; next = m.all(next[0], `href="([^"]*)">Next`) {
			for _, name := range m.all(next[0], `<bdi>(\d+ [^<]*)`) {
				kind := strings.Count(name, "pdf")
				got[kind] = append(got[kind], name)
			}
		}
		if !slices.Equal(got[0], want[0]) || !slices.Equal(got[1], want[1]) {
			w.Errorf("the pages have %d photos and %d other files, or another order", len(got[0]), len(got[1]))
		}

		photo := link + "d/1008%20" + long + ".jpg"
		if m.href(photo, "/d/1009%20") == "" || m.href(photo, "page=17") == "" {
			w.Error("a late photo does not lead to the next, or back to its page")
		}
	})
}

func TestFolderOpensWithAFinalSlash(t *testing.T) {
	inWorld(t, func(w *world) {
		m := w.machine(node.Options{})
		link := m.link(m, m.share(node.ShareOptions{}, files{"sub/note.txt": "content"}))
		if got := m.all(link+"d/sub/", `<li><a[^>]*><bdi>([^<]*)`); !slices.Equal(got, []string{"note.txt"}) {
			w.Errorf("the page lists %q, want note.txt", got)
		}
	})
}

func TestEmptyFolderHasNoSize(t *testing.T) {
	inWorld(t, func(w *world) {
		m := w.machine(node.Options{})
		link := m.link(m, m.share(node.ShareOptions{}, files{"note.txt": "content", "nothing/": ""}))
		if got := m.all(link, `nothing/</bdi></a> <span class="note">([^<]*)`); !slices.Equal(got, []string{"empty"}) {
			w.Errorf("the folder's size is %q, want empty", got)
		}
	})
}

func TestNoTileIsBroken(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		album := files{"a.jpg": "no photo", "b.HEIC": "ftypheic", "c.webp": "RIFF", "._a.jpg": "attributes"}
		link := sender.link(server, sender.share(node.ShareOptions{Live: "album"}, album))

		tiles := server.all(link, `<img src="([^"]*)"`)
		if len(tiles) != 3 {
			w.Errorf("tiles %q", tiles)
		}
		for _, tile := range tiles {
			if _, _, err := image.Decode(server.get(200, tile).Body); err != nil {
				w.Errorf("%s: %v", tile, err)
			}
		}
		if server.href(link, "/d/b.HEIC") != "" || server.href(link, "/d/._a.jpg") != "" {
			w.Error("the page opens a file that browsers cannot show")
		}
	})
}

func TestPageOutlastsAFile(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		dir := w.TempDir()
		var text string
		a := sender.NewAdd(node.AddOptions{InPlace: true, Share: new(node.ShareOptions), Ticket: func(t string) { text = t }})
		for _, name := range []string{"1.jpg", "2.jpg", "3.jpg", "notes"} {
			path := filepath.Join(dir, name)
			must.Do(os.WriteFile(path, []byte(noise(300e3)), 0o600))
			f := must.Get(os.Open(path))
			must.Get(a.File(w.Context(), name, f, 0, time.Now()))
			f.Close()
		}
		must.Get(a.Commit(w.Context(), nil))
		link := sender.link(server, text)

		must.Do(os.Remove(filepath.Join(dir, "2.jpg")))
		must.Do(os.Remove(filepath.Join(dir, "notes")))
		server.get(200, server.href(link, "/f/3.jpg"))
		server.get(200, link+"d/1.jpg")
		for _, tile := range server.all(link, `<img src="([^"]*)"`) {
			server.get(200, tile)
		}
	})
}

func TestSingleFileHasItsNameAndIsCounted(t *testing.T) {
	bothWays(t, func(w *world, sender, server *machine) {
		data := noise(1e5)
		link := sender.link(server, sender.share(node.ShareOptions{Name: "my film.mp4"}, files{"": data}))
		url := server.href(link, "/f/")
		if !strings.HasSuffix(url, "/f/my%20film.mp4") {
			w.Errorf("the button leads to %s", url)
		}

		before := server.Stats().WebSentBytes
		server.expect(data, 200, url)
		server.expect(data, 200, link+"f/")
		if sent := server.Stats().WebSentBytes - before; sent != 2e5 {
			w.Errorf("%d bytes are counted", sent)
		}
		server.get(404, link+"f/other.mp4")

		folder := sender.link(server, sender.share(node.ShareOptions{Name: "a"}, files{"a": "inner"}))
		server.expect("inner", 200, folder+"f/a")
	})
}
