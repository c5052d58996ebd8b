package ui_test

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/ui"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A user is a browser on the page of a real node. Its downloads go to folder.
type user struct {
	*browser
	node   *node.Node
	server *httptest.Server
	faults *faults
	width  int
	folder string
	repo   string // of the live folders
}

func newNode(t *testing.T) *node.Node {
	n, err := node.Open(t.Context(), node.Options{Repo: t.TempDir(), Network: "test", NoMDNS: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}})
	must.Succeed(t, err)
	t.Cleanup(func() { n.Close() })
	return n
}

func newUser(t *testing.T, width int, scheme string) user {
	u := user{browser: newBrowser(t), width: width, folder: t.TempDir(), repo: t.TempDir(), node: newNode(t)}
	links := httptest.NewServer(adapter.Of(u.node).LocalLinks())
	t.Cleanup(links.Close)
	link := func(ctx context.Context, ticket string) (string, error) {
		path, err := adapter.Of(u.node).AddLocalLink(ctx, ticket, 1)
		return links.URL + path, err
	}
	page, err := ui.New(u.node, control.New(u.node, control.Options{LocalLink: link, URLs: fixedURLs{}, Token: "token", Status: control.Status{Network: "test"}}),
		ui.Options{Token: "token", Repo: u.repo, Inbox: u.folder, Listen: []string{"/ip4/127.0.0.1/tcp/0"}})
	must.Succeed(t, err)
	t.Cleanup(page.Close)
	u.faults = &faults{page: page, abandoned: make(chan struct{})}
	u.server = httptest.NewUnstartedServer(u.faults)
	u.server.Config.ConnState = u.faults.noteSocket
	u.server.Start()
	t.Cleanup(u.server.Close)
	u.Call("Emulation.setDeviceMetricsOverride", object{"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": width < 500})
	u.Call("Emulation.setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}})
	u.Call("Browser.setDownloadBehavior", object{"behavior": "allow", "downloadPath": u.folder})
	u.open(u.server.URL)
	u.see("#error", "p2pnode ui")
	u.open(u.server.URL + page.Link())
	u.see("nav a[aria-current]", "Transfers")
	return u
}

// look takes a screenshot, and checks that nothing is wider than the screen.
func (u user) look(name string) {
	u.t.Helper()
	if got := u.Eval("document.documentElement.scrollWidth").(float64); got > float64(u.width) {
		u.t.Errorf("%s is %v pixels wide, the screen %d", name, got, u.width)
	}
	u.Screenshot(name)
}

func (u user) visit(view string) {
	u.enter(`nav a[href="#/`+view+`"]`, "")
	u.see("#"+view+"-view", "")
}

// ticket reads the dialog of a ticket and closes it.
func (u user) ticket() string {
	u.t.Helper()
	u.see("#ticket-facts", "On this machine only")
	u.see("#qr", "")
	u.look("ticket")
	text := u.copy("#copy-ticket")
	u.Press("Escape")
	return text
}

// saved waits for a download of the browser.
func (u user) saved(name string) (data []byte) {
	u.t.Helper()
	u.await("the download of "+name, func() bool {
		data, _ = os.ReadFile(filepath.Join(u.folder, name)) // it may not exist yet
		return len(data) > 0
	})
	return data
}

func noise(size int) []byte {
	data := make([]byte, size)
	rand.Read(data)
	return data
}

func file(t *testing.T, name string, data []byte) string {
	path := filepath.Join(t.TempDir(), name)
	must.Succeed(t, os.WriteFile(path, data, 0o600))
	return path
}

// TestPage has a desktop and a phone-sized page work together, mostly by keyboard.
func TestPage(t *testing.T) {
	testbed.Long(t)
	desk, phone := newUser(t, 1280, "light"), newUser(t, 360, "dark")
	sendFolder(t, desk, phone)
	sendLink(t, desk, phone)
	withdraw(t, phone, desk)
	editTogether(t, desk, phone)
	typeWithoutDaemon(desk)
	changeMembers(t, desk, phone)
	chooseTerms(t, desk)
	createUnencrypted(desk)
	cancelUpload(t, phone)
	waitAndRetry(t, desk, phone)
	pinAndUnpin(t, phone)
	desk.See(`!/no peer is connected/i.test(document.querySelector("#health").innerText)`, true)
	desk.visit("node")
	desk.see("#identity", desk.node.ID().String())
	desk.see("#peers", "direct")
	desk.see("#storage-text", "B used")
	desk.see("#doctor", "disk")
	desk.look("node")
	desk.open(desk.server.URL) // the tab has the token
	desk.see("#shares", "album")
	desk.see("nav a[aria-current]", "Transfers") // all modules have loaded
	desk.server.Close()
	desk.see("#error", "does not answer")
}

// sendLink follows sendFolder, and expects the archive that the receiver has saved there.
func sendLink(t *testing.T, from, to user) {
	from.enter("#shares [data-key=Show]", "")
	from.see("#web-note", "not end-to-end encrypted")
	from.look("link-offer")
	from.enter("#web-link button", "")
	from.see("#ticket-facts", "can see the content")
	answer, err := http.Get(from.ticket() + "zip/")
	must.Succeed(t, err)
	defer answer.Body.Close()
	got, want := zipContents(must.Get(io.ReadAll(answer.Body))), zipContents(to.saved("album.zip"))
	if !maps.Equal(got, want) {
		t.Errorf("the link gives the files %v, and Save %v", got, want)
	}
}

// zipContents returns the checksums of an archive's entries by their names. It leaves out their times, which a link sets.
func zipContents(archive []byte) map[string]uint32 {
	sums := make(map[string]uint32)
	for _, f := range must.Get(zip.NewReader(bytes.NewReader(archive), int64(len(archive)))).File {
		sums[f.Name] = f.CRC32
	}
	return sums
}

func sendFolder(t *testing.T, from, to user) {
	album, name, data := filepath.Join(t.TempDir(), "album"), "<i>Été & "+strings.Repeat("long", 30)+".html", noise(3<<20)
	for path, content := range map[string][]byte{"inner/" + name: data, "repo/key": nil, "repo/version": nil} {
		must.Succeed(t, os.MkdirAll(filepath.Dir(filepath.Join(album, path)), 0o700))
		must.Succeed(t, os.WriteFile(filepath.Join(album, path), content, 0o600))
	}
	from.drop(album)
	from.see("#added", "without repo/")
	from.enter("#shares [data-key=Show]", "")
	ticket := from.ticket()
	to.enter("#ticket", "> p2pnode get "+ticket)
	to.enter("#downloads [data-key=Save]", "")
	got := to.saved("album.zip")
	archive, err := zip.NewReader(bytes.NewReader(got), int64(len(got)))
	must.Succeed(t, err)
	if inner, err := fs.ReadFile(archive, "album/inner/"+naming.FitWindows(name)); !bytes.Equal(inner, data) || len(archive.File) != 3 {
		t.Errorf("the zip has %d entries and a file of %d bytes: %v", len(archive.File), len(inner), err)
	}
	to.see("#total-down", "3.1 MB")
	if !to.focused("#downloads [data-key=Save]") || !from.focused("#shares [data-key=Show]") {
		t.Error("a refresh or a dialog took the focus")
	}
	to.look("received")
	to.enter("#downloads [data-key=Browse]", "")
	to.enter("#entries .link", "")
	to.see("#entries", name)
	to.look("browse")
	to.Press("Escape")
	for pin, err := range to.node.Pins(t.Context()) {
		if err != nil || !pin.Private {
			t.Errorf("a download made a public pin: %+v, %v", pin, err)
		}
	}
	for s, err := range from.node.Shares(t.Context()) {
		if err != nil || s.Public || s.Legacy {
			t.Errorf("the share is not private: %+v, %v", s, err)
		}
	}
}

func withdraw(t *testing.T, from, to user) {
	from.drop(file(t, "page.html", []byte("<script>alert(1)</script>")))
	to.enter("#ticket", from.ticket())
	to.enter("#downloads [data-key=Save]", "")
	if got := string(to.saved("page.html")); got != "<script>alert(1)</script>" {
		t.Errorf("saved %q", got)
	}
	from.drop(file(t, "secret.txt", []byte("secret")))
	ticket := from.ticket()
	from.enter("#shares li:first-child [data-key=Withdraw]", "")
	from.enter("#yes", "")
	from.see("#shares li:only-child", "page.html")
	to.enter("#ticket", ticket)
	to.see("#downloads .error", "withdrawn")
	to.see("#downloads .hint", "Ask the sender for a new one.")
	to.enter("#ticket", ticket[:60])
	to.see("#receive .hint", "copy")
	to.look("errors")
	to.Eval(`document.querySelector("#ticket").value = ""`)
}

func editTogether(t *testing.T, owner, guest user) {
	owner.visit("documents")
	owner.enter("#doc-name", "notes")
	storeRecoveryKey(t, owner)
	owner.enter("textarea", "🙂 one")
	owner.see("#docs", "3 commits") // the members, a key and the edit
	owner.Eval(`document.querySelector("#role").value = "write"`)
	owner.enter("#invite button", "")
	guest.enter("#ticket", owner.ticket())
	guest.enter("#join-name", "theirs")
	guest.see("#members", "write")
	guest.see("textarea", "🙂 one\n")

	// The guest's next request waits until its node has an edit of the owner.
	guest.see("textarea:not([readonly])", "")
	guest.Eval(`{
		const { send } = WebSocket.prototype, gate = new Promise((open) => { window.release = open; });
		WebSocket.prototype.send = function (message) { gate.then(() => send.call(this, message)); };
		0
	}`)
	guest.tabTo("textarea")
	guest.Eval("document.activeElement.setSelectionRange(99, 99)")
	guest.Write("two")
	docs, err := owner.node.Docs()
	must.Succeed(t, err)
	head, err := docs.Docs()[0].Update(t.Context(), func(tx *crdt.Tx) error { tx.Text("body").Insert(2, "zero "); return nil })
	must.Succeed(t, err)
	docs, err = guest.node.Docs()
	must.Succeed(t, err)
	must.Succeed(t, docs.Docs()[0].Wait(t.Context(), head))
	guest.Eval("release()")
	guest.see("textarea", "🙂 zero one\ntwo")
	guest.Write("!") // the caret has moved with its text
	owner.see("textarea", "🙂 zero one\ntwo!")
	owner.look("document")
	guest.look("document-phone")
}

func pinAndUnpin(t *testing.T, u user) {
	want, err := u.node.Add(t.Context(), strings.NewReader("1"), node.AddOptions{OnlyHash: true})
	must.Succeed(t, err)
	u.visit("pins")
	u.drop(file(t, "first.txt", []byte("1")), file(t, "second.txt", []byte("2")))
	u.see("#kept", "second.txt")
	u.look("pins")
	u.enter("#filter", "FIRST")
	u.enter("#kept li:only-child .link", "")
	u.see("#entries", "A file of 1 B")
	u.Press("Escape")
	if got := u.copy(`#kept [data-key="Copy CID"]`); got != want.Cid.String() {
		t.Errorf("copied %v, want %s", got, want.Cid)
	}
	u.enter("#kept [data-key=Unpin]", "")
	u.enter("#yes", "")
	u.see("#kept", "No match")
}

func TestPageLeavesOutSecretsAndFollowsAPath(t *testing.T) {
	testbed.Long(t)
	u := newUser(t, 1280, "light")
	dir := filepath.Dir(file(t, ".env", []byte("TOKEN=1")))
	must.Do(os.WriteFile(filepath.Join(dir, "deploy"), []byte("-----BEGIN PRIVATE KEY-----\n"), 0o600))
	must.Do(os.WriteFile(filepath.Join(dir, "page.txt"), []byte("a page."), 0o600))
	must.Do(os.Mkdir(filepath.Join(dir, ".ssh"), 0o700))
	must.Do(os.WriteFile(filepath.Join(dir, ".ssh", "id_rsa"), []byte("-----BEGIN OPENSSH PRIVATE KEY-----\n"), 0o600))
	u.drop(dir)
	u.see("#added", ".env")
	u.see("#added", ".ssh/id_rsa")
	u.see("#added", "deploy")

	u.enter("#shares .name", "")
	u.see("#entries", "page.txt")
	u.See(`[...document.querySelectorAll("#entries .name")].map((e) => e.textContent)`, []string{".ssh/", "page.txt"})
	u.Eval(`window.open = (url) => { window.opened = url; }; null`)
	u.click("#entries [data-key=Open]")
	u.See("window.opened", "http://127.0.0.1:1/secret/page.txt")
	u.enter("#entries .link", "")
	u.see("#entries", "This folder is empty.")
	u.Press("Escape")

	u.enter("#shares [data-key=Show]", "")
	u.enter("#ticket", u.ticket()+"/page.txt")
	u.see("#downloads", "page.txt")
	u.see("#downloads", "7 B")
}

// fixedURLs gives every folder the same address.
type fixedURLs struct{ io.Closer }

func (fixedURLs) Issue(context.Context, unixfs.Path, string) (string, error) {
	return "http://127.0.0.1:1/secret/", nil
}
