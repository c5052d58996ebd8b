package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/p2pnode/p2pnode/crdt/app"
	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A user is a node with its page.
type user struct {
	chromium.Window
	doc     *app.Doc[Note]
	url     string
	sockets chan net.Conn
}

func newUser(t *testing.T, ticket string) *user {
	a, err := app.Open(t.Context(), "", app.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true})
	check(t, err)
	t.Cleanup(func() { a.Close() })
	u := &user{sockets: make(chan net.Conn, 16)}
	u.doc, err = openNote(t.Context(), a, ticket)
	check(t, err)
	server := httptest.NewUnstartedServer(handler(a, u.doc))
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
	u.Load("Page.navigate", map[string]any{"url": u.url})
	u.Eval(`window.$ = (selector) => document.querySelector(selector); window.quill = Quill.find($("#editor")); $("#name").focus()`)
	u.Write(name)
	u.saved()
	return u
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

// TestTwoPeople is one story, since a browser is slow to start.
func TestTwoPeople(t *testing.T) {
	b := chromium.Start(t)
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
			(<-bob.sockets).Close()
		}
	}
	want := fmt.Sprintf(page, string(hers), string(his))
	both(want)
	ann.See(`$(".carets").textContent`, "Bob")
	bob.See(`[$(".carets").textContent, Math.abs(parseFloat($(".caret")?.style.left) - quill.getBounds(19).left) < 1]`, []any{"Ann", true})
	ann.Look("ann")
	bob.Look("bob")

	t.Log("undo, in a new history")
	(<-ann.sockets).Close()
	<-ann.sockets
	ann.choose("Meet at the blue")
	ann.Press("Backspace")
	bob.See(`quill.getText().includes("blue")`, false)
	ann.Press("Ctrl+z")
	both(want)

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
	check(t, err)
	both("<p>a\ufffc </p><p>&lt;b&gt;</p>")
	bob.Eval(`$("#name").select()`)
	bob.Write(markup)
	ann.See(`$(".carets").textContent`, markup)
	ann.goBehind("<b>")
	ann.Write("!")
	both("<p>a\ufffc </p><p>&lt;b&gt;!</p>")
	ann.See(`[$("#editor :is(img, iframe, [onclick])"), $("#error").textContent]`, []any{nil, ""})
}

func TestOtherSitesAreRefused(t *testing.T) {
	url := strings.Replace(newUser(t, "").url, "http", "ws", 1) + "/socket"
	for _, header := range []http.Header{{"Origin": {"https://example.org"}}, {"Host": {"example.org:80"}}} {
		_, response, err := new(websocket.Dialer).DialContext(t.Context(), url, header)
		if response == nil || response.StatusCode != http.StatusForbidden {
			t.Errorf("%v: %v, %v", header, response, err)
		}
	}
}
