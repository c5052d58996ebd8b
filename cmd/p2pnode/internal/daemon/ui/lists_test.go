package ui_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// TestLists adds to the page's lists and removes from them. Its steps share a browser, whose start is the main cost.
func TestLists(t *testing.T) {
	testbed.Long(t)
	sender, u := newNode(t), newUser(t, 1280, "light")
	withdrawPinnedContent(t, u)
	removalsFreeSpace(t, sender, u)
	sendTwice(t, u)
	receiveTwice(t, sender, u)
	doubleClickCancelsOne(t, u)
	collectMany(t, u)
	pinTwice(t, u)
	backClosesDialog(u)
	showMore(u)
}

// receive submits a ticket, and waits until the form takes another.
func (u user) receive(ticket string) {
	u.t.Helper()
	u.enter("#ticket", ticket)
	u.See(`document.querySelector("#receive [aria-busy]")`, nil)
}

// confirm presses a button, and answers its question with yes.
func (u user) confirm(selector string) {
	u.t.Helper()
	u.enter(selector, "")
	u.enter("#yes", "")
}

func (u user) seeRows(list string, want int) {
	u.t.Helper()
	u.See(fmt.Sprintf(`document.querySelectorAll("%s > li[data-key]").length`, list), want)
}

func withdrawPinnedContent(t *testing.T, u user) {
	data := noise(1000)
	share(t, u.node, data, node.ShareOptions{Name: "photo.jpg"})
	pin := must.Get(u.node.Add(t.Context(), bytes.NewReader(data), node.AddOptions{}))

	u.enter("#shares [data-key=Withdraw]", "")
	u.see("#question-text", "stays public")
	u.enter("#yes", "")
	u.see("section:has(#shares) > .error", "photo.jpg is still public")
	u.seeRows("#shares", 0)
	must.Succeed(t, u.node.Unpin(t.Context(), pin.Cid))
}

func removalsFreeSpace(t *testing.T, sender *node.Node, u user) {
	const size = 3 << 20
	awaitFreed := func() {
		t.Helper()
		u.await("the space", func() bool { return u.node.Stats().Store.SegmentBytes < size/2 })
	}
	add := func(data []byte, o node.AddOptions) cid.Cid {
		return must.Get(u.node.Add(t.Context(), bytes.NewReader(data), o)).Cid
	}
	kept := noise(1000)
	pinned, cached := add(kept, node.AddOptions{}), add(noise(1000), node.AddOptions{NoPin: true})

	// Withdrawing the ticket of pinned content frees nothing, and is over before the next removal begins.
	for _, data := range [][]byte{kept, noise(size)} {
		share(t, u.node, data, node.ShareOptions{Name: "sent"})
		u.confirm("#shares [data-key=Withdraw]")
		u.seeRows("#shares", 0)
	}
	awaitFreed()

	u.receive(share(t, sender, noise(size), node.ShareOptions{Name: "received"}))
	u.confirm("#downloads [data-key=Remove]")
	u.seeRows("#downloads", 0)
	awaitFreed()

	large := add(noise(size), node.AddOptions{})
	u.visit("pins")
	u.confirm(fmt.Sprintf("#kept [data-key=%s] [data-key=Unpin]", large))
	awaitFreed()
	u.visit("transfers")

	for _, c := range []cid.Cid{pinned, cached} {
		if !must.Get(adapter.Of(u.node).IsStored(t.Context(), c)) {
			t.Errorf("%s went with other content", c)
		}
	}
}

func sendTwice(t *testing.T, u user) {
	data := noise(1000)
	first := share(t, u.node, data, node.ShareOptions{Name: "first.txt"})
	share(t, u.node, data, node.ShareOptions{Name: "second.txt"})

	u.seeRows("#shares", 2)
	u.enter(`#shares [aria-label="Show: first.txt"]`, "")
	u.see("#ticket-title", "first.txt")
	if got := u.ticket(); got != first {
		t.Errorf("Show gives %s, want %s", got, first)
	}
}

func receiveTwice(t *testing.T, sender *node.Node, u user) {
	data := noise(1000)
	u.receive(share(t, sender, data, node.ShareOptions{Name: "first.txt"}))
	u.see("#downloads", "Ready to save")
	u.receive(share(t, sender, data, node.ShareOptions{Name: "second.txt"}))
	u.see("#receive .error", "already received this content, as “first.txt”")
	u.Eval(`document.querySelector("#ticket").value = ""`)
}

// doubleClickCancelsOne follows receiveTwice, whose row stays.
func doubleClickCancelsOne(t *testing.T, u user) {
	gone := newNode(t)
	tickets := []string{share(t, gone, noise(10), node.ShareOptions{Name: "older"}), share(t, gone, noise(10), node.ShareOptions{Name: "newer"})}
	must.Succeed(t, gone.Close())
	for i, ticket := range tickets {
		u.receive(ticket)
		u.seeRows("#downloads", 2+i)
	}

	const cancel = "#downloads li:first-child [data-key=Cancel]"
	u.click(cancel)
	u.see("#downloads li:first-child", "older")
	u.Eval(`{
		const { fetch } = window;
		window.removals = 0;
		window.fetch = (path, request) => { window.removals += path === "/ui/downloads/rm"; return fetch(path, request); };
		0
	}`)
	u.input(cancel, "Input.dispatchMouseEvent", object{"button": "left", "clickCount": 2}, "mousePressed", "mouseReleased")
	if u.Eval("window.removals") != 0.0 {
		t.Error("the second click has cancelled the next download")
	}
}

func collectMany(t *testing.T, u user) {
	const files = 56
	u.enter("#inbox button", "")
	u.see("#ticket-facts", "Saves to")
	link := u.copy("#copy-ticket")
	u.Press("Escape")
	for i := range files {
		upload := must.Get(http.NewRequestWithContext(t.Context(), http.MethodPut, fmt.Sprint(link, i, ".txt"), strings.NewReader("x")))
		must.Get(http.DefaultClient.Do(upload)).Body.Close()
	}
	u.See(`document.querySelectorAll("#arrivals [data-key^=file]").length`, files)
	u.see("#arrivals [data-key=summary]", "56 uploads")

	u.enter(`#arrivals [data-key="Clear list"]`, "")
	u.see("#arrivals li:only-child", "Link for uploads")
	u.saved("0.txt")
}

func pinTwice(t *testing.T, u user) {
	data := noise(1000)
	u.visit("pins")
	u.drop(file(t, "original.txt", data), file(t, "copy.txt", data))
	u.see("#pinned", "already pinned as “original.txt”")
	u.see("#kept", "original.txt")
}

// backClosesDialog needs the Pins view, after the Transfers view.
func backClosesDialog(u user) {
	u.enter("#kept [data-key=Unpin]", "")
	u.see("#question", "Unpin")
	u.Eval("history.back()")
	u.see("#transfers-view", "")
	u.See(`document.querySelectorAll("dialog[open]").length`, 0)
}

// showMore draws a long list itself, since hundreds of pins would take seconds to make.
func showMore(u user) {
	u.Eval(`import("/dom.js").then(({ list, row }) => list("added", [...Array(201).keys()], (i) => row(i, "row")))`)
	u.see("#added .empty", "and 1 more")
	u.click("#added .empty button")
	u.seeRows("#added", 201)
}
