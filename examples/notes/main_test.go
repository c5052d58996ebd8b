package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// patience bounds one wait, on a busy machine too.
const patience = time.Minute

// A user is a node with its page.
type user struct {
	chromium.Window
	doc     *app.Doc[Note]
	url     string
	sockets chan net.Conn
}

func newUser(t *testing.T, ticket string) *user {
	a, err := app.Open(t.Context(), "", app.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true})
	must.Succeed(t, err)
	t.Cleanup(func() { a.Close() })
	u := &user{sockets: make(chan net.Conn, 16)}
	u.doc, err = openNote(t.Context(), a, ticket)
	must.Succeed(t, err)
	pages := handler(a, u.doc, "secret")
	t.Cleanup(pages.Close)
	server := httptest.NewUnstartedServer(pages)
	server.Config.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateHijacked {
			u.sockets <- c
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	u.url = server.URL
	return u
}

func (u *user) open(b *chromium.Browser, name string) *user {
	u.Window = b.NewWindow()
	u.Resize(800, "light")
	u.Load("Page.navigate", map[string]any{"url": u.url + "/?token=secret"})
	u.Eval(`window.$ = (selector) => document.querySelector(selector); window.quill = Quill.find($("#editor")); $("#name").focus()`)
	u.Write(name)
	u.saved()
	return u
}

// socket waits for the page's next connection.
func (u *user) socket(t *testing.T) net.Conn {
	t.Helper()
	select {
	case c := <-u.sockets:
		return c
	case <-time.After(patience):
		t.Fatal("the page has not connected")
		return nil
	}
}

const html = `quill.getSemanticHTML().replaceAll("&nbsp;", " ").replace(/ (rel|target)="[^"]*"/g, "")`

func (u *user) saved()                { u.See(`$("#status").textContent.slice(0, 5)`, "Saved") }
func (u *user) click(selector string) { u.Eval(`$($1).click()`, selector) }

func (u *user) choose(words string) {
	u.Eval(`quill.setSelection(quill.getText().indexOf($1), $2, "user")`, words, len(words))
}

func (u *user) goBehind(words string) {
	u.Eval(`quill.setSelection(quill.getText().indexOf($1) + $2, 0, "user")`, words, len(words))
}

func startBrowser(t *testing.T) *chromium.Browser {
	if err := checkQuill(); err != nil {
		t.Skip(err)
	}
	return chromium.Start(t)
}

// TestTwoPeople is one story, since a browser is slow to start.
func TestTwoPeople(t *testing.T) {
	b := startBrowser(t)
	ann := newUser(t, "").open(b, "Ann")
	ann.goBehind("")
	ann.Write("Picnic")
	ann.Press("Enter")
	ann.Write("Meet at the lake.")
	ann.Press("Enter")
	ann.Write("apples")
	ann.click("#invite")
	ann.See(`$("#invitation").hidden`, false)
	bob := newUser(t, ann.Eval(`$("#command").textContent.split(" ").pop()`).(string)).open(b, "Bob")
	both := func(want string) {
		t.Helper()
		ann.See(html, want)
		bob.See(html, want)
	}
	both("<p>Picnic</p><p>Meet at the lake.</p><p>apples</p>")

	t.Log("offline")
	bob.click("#online")
	bob.See(`$("#status").textContent`, "Saved offline")
	bob.goBehind("the ")
	bob.Write("blue ")
	bob.saved()
	ann.choose("the lake")
	ann.Press("Ctrl+b")
	ann.choose("Picnic")
	ann.click(`.ql-header[value="1"]`)
	bob.choose("at the")
	bob.click(".ql-italic")
	bob.choose("Meet")
	bob.click(".ql-link")
	bob.Write("example.org")
	bob.Press("Enter")
	bob.goBehind("apples")
	bob.click(`.ql-list[value="bullet"]`)
	bob.Press("Enter")
	bob.Write("bread")
	ann.saved()
	bob.saved()
	ann.See(html, "<h1>Picnic</h1><p>Meet at <strong>the lake</strong>.</p><p>apples</p>")
	bob.click("#online")
	const page = `<h1>Picnic%s</h1><p><a href="https://example.org">Meet</a> <em>at </em><strong><em>the</em> blue lake</strong>.</p><ul><li>apples</li><li>bread%s</li></ul>`
	both(fmt.Sprintf(page, "", ""))

	t.Log("online, at the same time, and with a dropped connection")
	ann.goBehind("Picnic")
	hers, his := []rune(" on Sunday 😀"), []rune(" and cheese!")
	for i := range hers {
		ann.Write(string(hers[i]))
		bob.Write(string(his[i]))
		if i == 8 {
			bob.socket(t).Close()
		}
	}
	want := fmt.Sprintf(page, string(hers), string(his))
	both(want)
	ann.See(`$(".carets").textContent`, "Bob")
	bob.See(`[$(".carets").textContent, Math.abs(parseFloat($(".caret")?.style.left) - quill.getBounds(19).left) < 1]`, []any{"Ann", true})
	ann.Look("ann")
	bob.Look("bob")

	t.Log("undo, in a new history")
	ann.socket(t).Close()
	ann.socket(t)
	ann.choose("Meet at the blue")
	ann.Press("Backspace")
	bob.See(`quill.getText().includes("blue")`, false)
	ann.goBehind("apples")
	ann.Press("Ctrl+z")
	both(want)
	ann.See(`quill.getText(quill.getSelection())`, "Meet at the blue")

	t.Log("two words at one place")
	ann.goBehind("apples")
	bob.goBehind("apples")
	ann.Write("<")
	bob.See(`quill.getText().includes("<")`, true)
	bob.Write("(")
	ann.See(`quill.getText().includes("(")`, true)
	ann.Write(">")
	bob.Write(")")
	both(strings.Replace(want, "apples", "apples()&lt;&gt;", 1))

	t.Log("hostile formats")
	const markup = `<img src=x onerror=alert(1)>`
	_, err := bob.doc.Update(t.Context(), func(n *Note) error {
		return n.Body.Apply(app.Delta{
			{Delete: n.Body.End().UTF16},
			{Insert: "a", Attributes: app.Attributes{"link": "javascript:alert(1)", "onclick": "alert(1)", "constructor": 1, "bold": markup}},
			{Embed: map[string]any{"video": "javascript:alert(1)"}},
			{Insert: "\r\n<b>", Attributes: app.Attributes{"header": "script", "list": markup, "link": []string{"https://a"}}},
		})
	})
	must.Succeed(t, err)
	both("<p>a\ufffc </p><p>&lt;b&gt;</p>")
	bob.Eval(`$("#name").select()`)
	bob.Write(markup)
	ann.See(`$(".carets").textContent`, markup)
	ann.goBehind("<b>")
	ann.Write("!")
	both("<p>a\ufffc </p><p>&lt;b&gt;!</p>")
	ann.See(`[$("#editor :is(img, iframe, [onclick])"), $("#error").textContent]`, []any{nil, ""})
}

// compose shows the state of an input method, which Write ends.
func (u *user) compose(text string) {
	u.Call("Input.imeSetComposition", map[string]any{"text": text, "selectionStart": len([]rune(text)), "selectionEnd": len([]rune(text))})
}

// paste pastes what the JavaScript puts into the DataTransfer "data".
func (u *user) paste(fill string, args ...any) {
	u.Eval(`(async () => {
		const data = new DataTransfer();
		`+fill+`;
		quill.root.dispatchEvent(new ClipboardEvent("paste", {clipboardData: data, bubbles: true, cancelable: true}));
	})()`, args...)
}

// pastePicture pastes a picture that is known by its width.
func (u *user) pastePicture(width int) {
	u.paste(`const canvas = new OffscreenCanvas($1, 8);
		canvas.getContext("2d");
		data.items.add(new File([await canvas.convertToBlob()], "picture.png", {type: "image/png"}))`, width)
}

// content is the note with each picture as its width, once that has loaded.
const content = `quill.getContents().map(({insert}) => insert.picture ? "[" + $("[src$='" + insert.picture.attachment + "']").naturalWidth + "]" : insert).join("")`

// awaitText waits until a user's node has some text, which its page may not show yet.
func (u *user) awaitText(t *testing.T, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	var body string
	for note, err := range u.doc.Watch(ctx) {
		if err != nil {
			break
		}
		body = note.Value.Body.String()
		if strings.Contains(body, text) {
			return
		}
	}
	t.Fatalf("the node has %q, want %q in it", body, text)
}

// stall holds back the page's requests, like a busy process, until resume is called.
func (u *user) stall() (resume func()) {
	u.Eval(`{
		const {send} = WebSocket.prototype;
		const held = [];
		WebSocket.prototype.send = function (message) { held.push(() => send.call(this, message)) };
		window.resume = () => { WebSocket.prototype.send = send; held.forEach((deliver) => deliver()) };
	}`)
	return func() { u.Eval(`resume()`) }
}

func TestInputMethodsAndPictures(t *testing.T) {
	b := startBrowser(t)
	ann := newUser(t, "").open(b, "Ann")
	ann.Eval(`quill.setText("one\ntwo\n", "user")`)
	ann.saved()
	ticket, err := ann.doc.Invite(t.Context(), app.Write)
	must.Succeed(t, err)
	bob := newUser(t, ticket).open(b, "Bob")
	both := func(want string) {
		t.Helper()
		ann.See(content, want)
		bob.See(content, want)
	}
	both("one\ntwo\n")

	t.Log("online: each composes while the other's word arrives")
	ann.goBehind("two")
	resume := bob.stall()
	bob.goBehind("one")
	ann.compose("にほ")
	bob.compose("ㅎ")
	bob.compose("한")
	bob.Write("한")
	bob.compose("그")
	resume() // the finished syllable is saved, although the next has begun
	ann.awaitText(t, "한")
	ann.compose("にほん")
	ann.Write("日本")
	bob.awaitText(t, "日本")
	bob.compose("글")
	bob.Write("글")
	both("one한글\ntwo日本\n")
	ann.pastePicture(11)
	both("one한글\ntwo日本[11]\n")

	t.Log("offline")
	bob.click("#online")
	bob.See(`$("#status").textContent`, "Saved offline")
	bob.goBehind("one")
	bob.pastePicture(22)
	bob.See(content, "one[22]한글\ntwo日本[11]\n")
	ann.Press("Backspace")
	ann.pastePicture(33)
	ann.See(content, "one한글\ntwo日本[33]\n")
	ann.compose("ご")
	bob.compose("말")
	bob.Write("말")
	bob.saved()
	bob.click("#online")
	ann.awaitText(t, "말")
	ann.Write("語")
	both("one[22]말한글\ntwo日本[33]語\n")

	t.Log("a paste with one oversized link")
	ann.paste(`data.setData("text/html", $1)`, `<a href="https://example.org/?`+strings.Repeat("a&amp;", 1000)+`">long</a><a href="https://example.org/">short</a>`)
	both("one[22]말한글\ntwo日本[33]語longshort\n")
	for _, u := range []*user{ann, bob} {
		u.See(`[...quill.root.querySelectorAll("a")].map((a) => a.textContent)`, []string{"short"})
	}
	ann.See(`$("#error").textContent.slice(0, 19)`, "A link was too long")
}

func TestOtherSitesAreRefused(t *testing.T) {
	url := strings.Replace(newUser(t, "").url, "http", "ws", 1) + "/p2pnode/socket?token=secret"
	for _, header := range []http.Header{{"Origin": {"https://example.org"}}, {"Host": {"example.org:80"}}} {
		_, response, err := new(websocket.Dialer).DialContext(t.Context(), url, header)
		if response == nil || response.StatusCode != http.StatusForbidden {
			t.Errorf("%v: %v, %v", header, response, err)
		}
	}
}
