package ui_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// stalledName is the name of an upload that the daemon never answers.
const stalledName = "stalled.txt"

// faults stands between the browser and the page's handler.
type faults struct {
	page      http.Handler
	noSync    atomic.Bool              // the editor cannot connect
	socket    atomic.Pointer[net.Conn] // its latest
	abandoned chan struct{}            // closed when the browser gives up the stalled upload
}

func (f *faults) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	internet := strings.Contains(r.URL.RawQuery+string(body), "internet=true")
	switch {
	case internet: // the node would dial the public bootstrappers
		fmt.Fprintf(w, `{"type": "error", "message": "Internet ticket requested at %s"}`+"\n", r.URL.Path)
	case r.URL.Query().Get("name") == stalledName:
		<-r.Context().Done()
		close(f.abandoned)
	case r.URL.Path == "/p2pnode/socket" && f.noSync.Load():
		panic(http.ErrAbortHandler)
	default:
		f.page.ServeHTTP(w, r)
	}
}

func (f *faults) noteSocket(c net.Conn, state http.ConnState) {
	if state == http.StateHijacked {
		f.socket.Store(&c)
	}
}

// typeWithoutDaemon needs an open document.
func typeWithoutDaemon(u user) {
	u.faults.noSync.Store(true)
	(*u.faults.socket.Load()).Close()
	u.tabTo("textarea")
	u.Write("draft")
	u.see("#saved", "Not saved")
	u.see("#editor .hint", "stays in this tab")
	u.look("not-saved")
	u.faults.noSync.Store(false)
	u.see("#saved", "Saved")
	docs, err := u.node.Docs()
	must.Succeed(u.t, err)
	if text, _, err := docs.Docs()[0].Get(u.t.Context(), "body"); !strings.Contains(fmt.Sprint(text), "draft") {
		u.t.Errorf("the document has %q: %v", text, err)
	}
}

// chooseTerms needs an open document.
func chooseTerms(t *testing.T, u user) {
	u.click("#doc-internet")
	u.enter("#invite button", "")
	u.see("#invite .error", "Internet ticket requested at /api/v1/doc/share")
	u.visit("transfers")
	u.click("#internet")
	u.drop(file(t, "far.txt", []byte("far")))
	u.see("#added .error", "Internet ticket requested at /api/v1/add")
	u.click("#internet")

	u.Eval(`document.querySelector("#expires").value = "1h"`)
	earliest := time.Now().Add(time.Hour - time.Second) // the expiry is in whole seconds
	u.drop(file(t, "brief.txt", []byte("brief")))
	u.ticket()
	u.see("#shares li:first-child", "brief.txt")
	u.look("terms")
	if u.Eval(`document.querySelector("#shares li").innerText.includes("never")`).(bool) {
		t.Error("the list does not show the expiry")
	}
	for s, err := range u.node.Shares(t.Context()) {
		must.Succeed(t, err)
		if inAnHour := s.Expires.After(earliest) && time.Until(s.Expires) <= time.Hour+time.Second; inAnHour != (s.Name == "brief.txt") {
			t.Errorf("%s expires at %v", s.Name, s.Expires)
		}
	}
}

func cancelUpload(t *testing.T, u user) {
	u.visit("transfers")
	u.drop(file(t, stalledName, []byte("stalled")))
	u.see("#added", "storing")
	u.look("upload")
	u.enter("#added [data-key=Cancel]", "")
	u.See(`!document.querySelector("#added [data-key]")`, true)
	select {
	case <-u.faults.abandoned:
	case <-time.After(chromium.Patience):
		t.Error("Cancel did not end the request")
	}
}

func waitAndRetry(t *testing.T, provider, u user) {
	gone := newNode(t)
	var ticket string
	_, err := gone.Add(t.Context(), strings.NewReader("gone"), node.AddOptions{Share: &node.ShareOptions{Name: "gone.txt"}, Ticket: func(s string) { ticket = s }})
	must.Succeed(t, err)
	must.Succeed(t, gone.Close())
	u.enter("#ticket", ticket)
	u.see("#downloads li:first-child", "Looking for the sender")

	late, err := provider.node.Add(t.Context(), strings.NewReader("late"), node.AddOptions{OnlyHash: true})
	must.Succeed(t, err)
	u.enter("#ticket", late.Cid.String())
	u.see("#downloads li:first-child [data-key=Retry]", "")
	u.see("#downloads li:first-child .error", "No peer with this content was found.")
	u.look("waiting")
	_, err = provider.node.Add(t.Context(), strings.NewReader("late"), node.AddOptions{})
	must.Succeed(t, err)
	u.enter("#downloads li:first-child [data-key=Retry]", "")
	u.see("#downloads li:first-child", "Ready to save")

	u.enter("#downloads [data-key=Cancel]", "")
	u.See(`!document.querySelector("#downloads").innerText.includes("gone.txt")`, true)
}
