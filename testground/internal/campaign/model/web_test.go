//go:build campaign

package model

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

func webOperations() []operation {
	return []operation{
		{"share-web", 2, []string{owner}, anyFile, shareWeb(0)},
		{"share-web-briefly", 1, []string{owner}, anyFile, shareWeb(briefLife)},
		{"visit", 3, []string{holder}, visitable, visitLink},
		{"share-live-web", 1, []string{owner}, unrotted, shareLiveWeb},
	}
}

// hostLinks makes the holder a new host of the owner's links.
func (w *world) hostLinks() http.Handler {
	h := adapter.Of(w.holder.node).HostLinks("https://files.test", []peer.ID{w.owner.node.ID()}, 0)
	w.settle()
	w.hostedLink("")
	return h
}

func (w *world) hostedLink(ticket string) string {
	link, err := adapter.Of(w.owner.node).AddHostedLink(w.ctx(), ticket, w.holder.node.Addrs()[0])
	must(err, "lease links from the holder")
	return link
}

func (w *world) localLink(ticket string) string {
	link, err := adapter.Of(w.owner.node).AddLocalLink(w.ctx(), ticket, 1)
	must(err, "make a local link")
	return link
}

func shareWeb(life time.Duration) func(*member, *file) {
	return func(m *member, f *file) {
		share(private, life)(m, f)
		t := m.tickets[len(m.tickets)-1]
		m.hostLinks()
		t.link, t.hostedLink = m.localLink(t.text), m.hostedLink(t.text)
		m.secrets = append(m.secrets, secret{"a web link", []byte(t.link)})
	}
}

// visitor calls begun when its download has its headers.
type visitor struct {
	*httptest.ResponseRecorder
	begun func()
}

func (v visitor) Flush() { v.begun() }

// downloadLink returns the status of a download, and whether it has exactly the content of f.
func (w *world) downloadLink(h http.Handler, link string, f *file, begun func()) (status int, equal bool) {
	ctx, cancel := w.within(patience)
	defer cancel()
	v := visitor{httptest.NewRecorder(), begun}
	h.ServeHTTP(v, httptest.NewRequestWithContext(ctx, http.MethodGet, link+"f/", nil))
	archive, err := zip.NewReader(bytes.NewReader(v.Body.Bytes()), int64(v.Body.Len()))
	if err != nil {
		return v.Code, bytes.Equal(v.Body.Bytes(), f.data())
	}
	return v.Code, !slices.ContainsFunc(f.entries, func(e entry) bool {
		data, err := fs.ReadFile(archive, f.name()+"/"+e.path)
		return err != nil || !bytes.Equal(data, e.data)
	})
}

func (w *world) statusOf(h http.Handler, url string) int {
	answer := httptest.NewRecorder()
	h.ServeHTTP(answer, httptest.NewRequestWithContext(w.ctx(), http.MethodGet, url, nil))
	return answer.Code
}

// checkLink leaves damaged blocks unread.
func (w *world) checkLink(h http.Handler, link string, t *ticket) {
	dead := w.dead(t)
	if !dead && (!w.usable(t) || w.owner.damaged.touches(t.file)) {
		return
	}
	for _, route := range []string{"v/", "t/"} {
		if dead && w.statusOf(h, link+route) != http.StatusNotFound {
			violate(deadTicketFails, "the link %s of %s still shows %s", link, t.file, route)
		}
	}
	switch status, equal := w.downloadLink(h, link, t.file, func() {}); {
	case dead && status != http.StatusNotFound:
		violate(deadTicketFails, "the link %s of %s answers %d", link, t.file, status)
	case !dead && !equal:
		violate(keptIsReadable, "the link %s answers %d without %s", link, status, t.file)
	}
}

func (w *world) checkLinks() {
	for _, t := range w.tickets {
		if t.link != "" {
			w.checkLink(adapter.Of(w.owner.node).LocalLinks(), t.link, t)
		}
	}
}

func hasLink(t *ticket) bool { return t.link != "" }

func visitable(m *member, f *file) bool { return m.ticketFor(f, hasLink) != nil }

func visitLink(m *member, f *file) {
	t := m.ticketFor(f, hasLink)
	if m.usable(t) {
		t.opened = true
		m.receive(f, t)
	}
	m.checkLink(m.hostLinks(), t.hostedLink, t)
}

// shareLiveWeb publishes a version and collects garbage during each download, from the owner and through the holder.
func shareLiveWeb(m *member, _ *file) {
	var newest *file
	var text string
	live := fmt.Sprint("web-", m.next())
	publish := func() {
		version := fmt.Appendf(nil, "version %d of %s;", m.next(), live)
		newest = &file{entries: []entry{{"a", bytes.Repeat(version, 200)}, {"b", version}}}
		m.secrets = append(m.secrets, secret{"a version of a live folder", version})
		_, err := newest.add(m.ctx(), m.node, node.AddOptions{Share: &node.ShareOptions{Name: newest.name(), Live: live}, Ticket: func(t string) { text = t }})
		must(err, "publish a version")
		collect(m, nil)
	}
	publish()
	handlers := []http.Handler{adapter.Of(m.node).LocalLinks(), m.hostLinks()}
	links := []string{m.localLink(text), m.hostedLink(text)}
	for i := range 4 {
		if status, equal := m.downloadLink(handlers[i%2], links[i%2], newest, publish); !equal {
			violate(keptIsReadable, "the link %s answers %d without the version that was newest at its start", links[i%2], status)
		}
	}
	_, err := m.node.Withdraw(m.ctx(), text)
	must(err, "withdraw a live ticket")
}
