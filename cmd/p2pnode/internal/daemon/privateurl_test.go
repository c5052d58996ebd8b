package daemon

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/privateurl"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// addresses is a node with the daemon's server of private addresses.
type addresses struct {
	*privateurl.Server
	t    *testing.T
	node *node.Node
}

func newAddresses(t *testing.T) addresses {
	n := must.Get(node.Open(t.Context(), node.Options{Offline: true}))
	t.Cleanup(func() { n.Close() })
	d := &Daemon{node: n, config: config.Default(), log: slog.New(slog.DiscardHandler)}
	s := privateurl.New(n, privateurl.Options{Handler: d.privateHandler, Clients: connlimit.New(0)})
	t.Cleanup(func() { s.Close() })
	return addresses{s, t, n}
}

// share shares a folder of files, or one file with the name "".
func (a addresses) share(files map[string]string) cid.Cid {
	add := a.node.NewAdd(node.AddOptions{Share: &node.ShareOptions{Name: "shared.txt"}})
	for name, text := range files {
		must.Get(add.File(a.t.Context(), name, strings.NewReader(text), 0, time.Time{}))
	}
	return must.Get(add.Commit(a.t.Context(), nil)).Cid
}

func (a addresses) issue(root cid.Cid, segments ...string) string {
	return must.Get(a.Issue(a.t.Context(), unixfs.Path{Root: root, Segments: segments}, ""))
}

// get follows no redirect, and checks what holds for every answer. headers are names and values.
func (a addresses) get(address string, headers ...string) (*http.Response, string) {
	a.t.Helper()
	r := must.Get(http.NewRequest(http.MethodGet, address, nil))
	r.Header.Set("Origin", "https://stranger.example")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	answer := must.Get(http.DefaultTransport.RoundTrip(r))
	defer answer.Body.Close()
	body := string(must.Get(io.ReadAll(answer.Body)))

	header := fmt.Sprint(answer.Header)
	secret := strings.Split(r.URL.Path, "/")[1]
	isKeptPrivate := answer.Header.Get("Cache-Control") == "private, no-store" && answer.Header.Get("Referrer-Policy") == "no-referrer"
	if !isKeptPrivate || strings.Contains(header, "Access-Control") || strings.Contains(header+body, secret) {
		a.t.Errorf("%s is answered with %s and %q", address, header, body)
	}
	return answer, body
}

func TestPrivateAddressServesItsRoot(t *testing.T) {
	a := newAddresses(t)
	root := a.share(map[string]string{"top.txt": "0123456789", "a b/c:d?.txt": "below", "site/index.html": "<p>page"})
	folder, file := a.issue(root), a.issue(a.share(map[string]string{"": "alone"}))
	if path.Base(file) != "shared.txt" || a.issue(root) != folder {
		t.Errorf("the addresses are %s, and %s and then %s", file, folder, a.issue(root))
	}

	for address, want := range map[string]string{
		folder:                        `href="a%20b/"`,
		folder + "a%20b/":             `href="./c:d%3F.txt"`,
		folder + "a%20b/c:d%3F.txt":   "below",
		folder + "/top.txt":           "0123456789",
		folder + "site/":              "<p>page",
		folder + "?format=tar":        "below",
		file:                          "alone",
		a.issue(root, "top.txt"):      "0123456789",
		a.issue(root, "a b") + "?x=1": "c:d?.txt",
	} {
		if answer, body := a.get(address); answer.StatusCode != http.StatusOK || !strings.Contains(body, want) || strings.Contains(body, `href="/`) {
			t.Errorf("%s: %s, %q; want %q", address, answer.Status, body, want)
		}
	}
	if answer, body := a.get(folder+"top.txt", "Range", "bytes=3-5"); answer.StatusCode != http.StatusPartialContent || body != "345" {
		t.Errorf("a range: %s, %q", answer.Status, body)
	}
	if answer, _ := a.get(folder + "a%20b?x=1"); answer.Header.Get("Location") != "./a%20b/?x=1" {
		t.Errorf("a folder without its slash leads to %q", answer.Header.Get("Location"))
	}
}

func TestPrivateAddressReachesNothingElse(t *testing.T) {
	a := newAddresses(t)
	other := a.share(map[string]string{"": "classified"}).String()
	inner := a.issue(a.share(map[string]string{"outside": "classified", "inner/f": "shown"}), "inner")
	origin := "http://" + must.Get(url.Parse(inner)).Host

	for _, address := range []string{
		inner + "../outside", inner + "..%2Foutside", inner + "%2e%2e/outside", inner + "..?format=tar", inner + "../../" + other,
		inner + "ipfs/" + other, inner + "/ipfs/" + other, origin + "/" + other, origin + "/WRONGSECRET/f",
	} {
		if answer, body := a.get(address, "Accept", "text/html"); answer.StatusCode < 400 || strings.Contains(body, "classified") {
			t.Errorf("%s: %s, %q", address, answer.Status, body)
		}
	}
	if _, body := a.get(inner+"f?uri=ipfs://"+other, "X-Forwarded-Host", other+".ipfs.localhost"); body != "shown" {
		t.Errorf("a request that names another root gets %q", body)
	}
	if answer, _ := a.get(inner+"f", "Host", "stranger.example"); answer.StatusCode != http.StatusForbidden {
		t.Errorf("a request under a stranger's name gets %s", answer.Status)
	}
}

func TestAddressOfAPublicFolderHidesTheSharesThatItLinksTo(t *testing.T) {
	a := newAddresses(t)
	links := []codec.Link{{Name: "f", Cid: a.share(map[string]string{"": "classified"})}}
	folder := must.Get(block.New((&codec.Node{Type: codec.TypeDir, Links: links}).Encode(), block.Prefix{Codec: cid.DagProtobuf}))
	w := a.node.NewBlockWriter()
	defer w.Close()
	must.Do(w.Put(t.Context(), folder))
	must.Do(w.Flush(t.Context()))

	if answer, body := a.get(a.issue(folder.Cid()) + "f"); answer.StatusCode != http.StatusGatewayTimeout {
		t.Errorf("the linked share gets %s, %q", answer.Status, body)
	}
}

func TestPrivateAddressEnds(t *testing.T) {
	a := newAddresses(t)
	files := map[string]string{"": "contract"}
	root := a.share(files)
	first := a.issue(root)

	must.Do(a.node.Unshare(t.Context(), root))
	second := a.issue(a.share(files))
	if answer, _ := a.get(first); answer.StatusCode != http.StatusNotFound {
		t.Errorf("the address of a withdrawn share gets %s", answer.Status)
	}
	if _, body := a.get(second); body != "contract" {
		t.Errorf("the address of a new share gets %q", body)
	}

	must.Do(a.Close())
	if third := a.issue(root); path.Base(path.Dir(third)) == path.Base(path.Dir(second)) {
		t.Error("an address has outlived the end of all")
	}
}

// silence returns a second of sound as a WAV file.
func silence() string {
	var wav bytes.Buffer
	for _, field := range []any{
		[]byte("RIFF"), uint32(8036), []byte("WAVEfmt "), uint32(16), uint16(1), uint16(1), uint32(8000), uint32(8000), uint16(1), uint16(8),
		[]byte("data"), uint32(8000), make([]byte, 8000),
	} {
		must.Do(binary.Write(&wav, binary.LittleEndian, field))
	}
	return wav.String()
}

func TestPrivateAddressInBrowser(t *testing.T) {
	a := newAddresses(t)
	other := a.issue(a.share(map[string]string{"": "classified"}))
	site := a.issue(a.share(map[string]string{
		"sound.wav":       silence(),
		"site/index.html": `<meta name="referrer" content="unsafe-url"><body><script src="../read.js"></script>`,
		"read.js": `const say = (text) => { document.body.innerHTML = '<a href="next.html">' + text + '</a>'; };
			fetch("` + other + `").then((r) => r.text()).then(say, () => say("refused"));`,
		"site/next.html": `<body><script>document.body.innerText = "referrer: " + document.referrer + "."</script>`,
	}))
	w := chromium.Start(t).NewWindow()
	navigate := func(address string) {
		w.Send("Page.navigate", map[string]any{"url": address})
		for w.Next().Method != "Page.frameNavigated" {
		}
	}

	navigate(site + "site")
	w.See(`document.querySelector("a")?.innerText`, "refused")
	w.Eval(`setTimeout(() => document.querySelector("a").click()), null`)
	for w.Next().Method != "Page.frameNavigated" {
	}
	w.See(`document.body?.innerText`, "referrer: .")

	navigate(site + "sound.wav")
	w.See(`String(document.querySelector("video, audio")?.duration)`, "1")
}
