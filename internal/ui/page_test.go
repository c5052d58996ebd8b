package ui_test

import (
	"bytes"
	"crypto/rand"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/internal/ui"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// TestPage uses the page as a person does, in front of a real node.
func TestPage(t *testing.T) {
	for name, width := range map[string]int{"desktop": 1280, "phone": 360} {
		t.Run(name, func(t *testing.T) {
			b := newBrowser(t)
			b.call("Emulation.setDeviceMetricsOverride", object{"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": name == "phone"})
			n, source := newNode(t), newNode(t)
			startTransfer(t, n, source)
			api := control.New(n, control.Options{Token: "token", Status: control.Status{Network: "test", Version: "0"}})
			create := httptest.NewRequest("POST", "http://localhost/api/v1/doc/create?name=recipes", nil)
			create.Header.Set("Authorization", "Bearer token")
			api.ServeHTTP(httptest.NewRecorder(), create)
			page, err := ui.New(api, "token")
			must(t, err)
			server := httptest.NewServer(page)
			defer server.Close()

			b.open(server.URL)
			b.see("#error", "p2pnode ui")
			b.open(server.URL + page.Link())
			peer := source.ID().String()
			b.see("#who", n.ID().String())
			b.see("#peers", "direct")
			b.see("#transfers", peer[len(peer)-6:])
			b.see("#docs", "recipes")
			b.see("#storage-text", "B used")
			b.see("#doctor", "disk")
			addAndRemove(t, b, n)
			shareByTicket(t, b, n)
			if got := b.eval("document.documentElement.scrollWidth").(float64); got > float64(width) {
				t.Errorf("the page is %v pixels wide, the screen %d", got, width)
			}
			b.screenshot()

			b.open(server.URL) // the tab has the token now
			b.see("#kept", "second.txt")
			server.Close()
			b.see("#error", "does not answer")
		})
	}
}

func newNode(t *testing.T) *node.Node {
	n, err := node.Open(t.Context(), node.Options{Repo: t.TempDir(), Network: "test", NoMDNS: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}})
	must(t, err)
	t.Cleanup(func() { n.Close() })
	return n
}

func noise(size int) []byte {
	data := make([]byte, size)
	rand.Read(data)
	return data
}

// startTransfer reads the beginning of a remote file and leaves it open, like a paused player.
func startTransfer(t *testing.T, n, source *node.Node) {
	root, err := source.Add(t.Context(), bytes.NewReader(noise(16<<20)), node.AddOptions{})
	must(t, err)
	must(t, n.Connect(t.Context(), source.Addrs()[0]))
	f, err := n.OpenParts(t.Context(), unixfs.Path{Root: root.Cid})
	must(t, err)
	t.Cleanup(func() { f.Close() })
	_, err = f.Read(make([]byte, 1))
	must(t, err)
}

func file(t *testing.T, name string, data []byte) string {
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, data, 0o600))
	return path
}

func addAndRemove(t *testing.T, b *browser, n *node.Node) {
	name, data := "<i>Été & "+strings.Repeat("long", 30)+".tar", noise(5<<20)
	want, err := n.Add(t.Context(), bytes.NewReader(data), node.AddOptions{OnlyHash: true})
	must(t, err)
	b.drop(t.TempDir(), file(t, name, data))
	b.see("#added", "This is a folder")
	b.see("#kept", name)
	if got := b.copy("#kept button"); got != want.Cid.String() {
		t.Errorf("copied %v, want %s", got, want.Cid)
	}
	b.click("#kept button:last-child")
	b.see("#kept", "Nothing yet")
}

func shareByTicket(t *testing.T, b *browser, n *node.Node) {
	b.click("#share")
	// The box is cleared while the second file waits, which must stay private all the same.
	b.eval(`addEventListener("drop", () => document.querySelector("#share").click())`)
	b.drop(file(t, "first.txt", []byte("1")), file(t, "second.txt", []byte("2")))
	b.see("#kept", "second.txt")
	for pin, err := range n.Pins(t.Context()) {
		t.Errorf("a public pin: %+v, %v", pin, err)
	}
	b.click("#filter")
	b.call("Input.insertText", object{"text": "FIRST"})
	b.see("#kept li:only-child", "first.txt")
	if got := b.copy("#kept button"); !ticket.Is(got) {
		t.Errorf("copied %q, want a ticket", got)
	}
}
