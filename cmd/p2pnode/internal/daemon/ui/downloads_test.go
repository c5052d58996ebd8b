package ui_test

import (
	"bytes"
	"context"
	"errors"
	"net/http/httptest"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/ui"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// startDaemon opens a node, and shows its page in the user's browser.
func (u *user) startDaemon(o node.Options) (stop func()) {
	o.Network, o.NoMDNS, o.Listen = "test", true, []string{"/ip4/127.0.0.1/tcp/0"}
	n := must.Get(node.Open(u.t.Context(), o))
	page := must.Get(ui.New(n, control.New(n, control.Options{Token: "token"}), ui.Options{Token: "token", Repo: u.repo}))
	server := httptest.NewServer(page)
	stop = func() {
		server.CloseClientConnections()
		server.Close()
		page.Close()
		n.Close()
	}
	u.t.Cleanup(stop)

	u.node = n
	u.open(server.URL + page.Link())
	u.see("nav a[aria-current]", "Transfers")
	return stop
}

func share(t *testing.T, from *node.Node, data []byte, o node.ShareOptions) (ticket string) {
	must.Get(from.Add(t.Context(), bytes.NewReader(data), node.AddOptions{Share: &o, Ticket: func(s string) { ticket = s }}))
	return ticket
}

// smallStore has room for small blocks only.
type smallStore struct{ blockstore.Store }

func (s smallStore) Put(ctx context.Context, blocks ...block.Block) error {
	for _, b := range blocks {
		if b.Size() > 100_000 {
			return disk.ErrLimit
		}
	}
	return s.Store.Put(ctx, blocks...)
}

func TestDownloadThatDoesNotFitIsNotReady(t *testing.T) {
	testbed.Long(t)
	sender, u := newNode(t), newUser(t, 1280, "light")
	u.startDaemon(node.Options{Store: smallStore{blockstore.NewMem()}})
	for name, isPublic := range map[string]bool{"private": false, "public": true} {
		u.receive(share(t, sender, noise(3<<20), node.ShareOptions{Name: name, Public: isPublic}))
		u.see("#downloads li:first-child", name)
		u.See(`document.querySelector("#downloads li:first-child button").textContent`, "Retry")
		u.see("#downloads li:first-child .error", "no room")
	}
}

func TestDownloadsOutlastARestart(t *testing.T) {
	testbed.Long(t)
	sender, u := newNode(t), newUser(t, 1280, "light")
	repo, data := node.Options{Repo: t.TempDir()}, noise(3<<20)
	root := must.Get(sender.Add(t.Context(), bytes.NewReader(data), node.AddOptions{OnlyHash: true})).Cid
	stop := u.startDaemon(repo)
	u.receive(share(t, sender, data, node.ShareOptions{Name: "film.bin"}))
	u.see("#downloads", "Ready to save")
	must.Succeed(t, sender.Unshare(t.Context(), root))
	must.Succeed(t, sender.Close())

	// A second download is unfinished, since its sender is away.
	away := node.Options{Repo: t.TempDir(), Network: "test", NoMDNS: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}}
	late := must.Get(node.Open(t.Context(), away))
	ticket := share(t, late, noise(2000), node.ShareOptions{Name: "late.bin"})
	must.Succeed(t, late.Close())
	u.receive(ticket)
	u.see("#downloads li:first-child", "late.bin")
	stop()

	offline := must.Get(node.Open(t.Context(), node.Options{Repo: repo.Repo, Offline: true}))
	must.Get(offline.GC(t.Context(), node.GCOptions{}))
	must.Succeed(t, offline.Close())

	u.startDaemon(repo)
	u.see("#downloads", "Ready to save · 3.1 MB")
	u.enter("#downloads [data-key=Save]", "")
	if !bytes.Equal(u.saved("film.bin"), data) {
		t.Error("the saved file differs")
	}
	if err := adapter.Of(u.node).CheckPublic(t.Context(), root); !errors.Is(err, node.ErrPrivate) {
		t.Errorf("the content is not private: %v", err)
	}

	u.confirm(`#downloads [aria-label="Remove: film.bin"]`)
	u.await("the end of the pin", func() bool {
		_, err := adapter.Of(u.node).FindPin(t.Context(), root)
		return errors.Is(err, node.ErrNotPinned)
	})

	u.see("#downloads li:only-child", "late.bin")
	u.see("#downloads", "Interrupted · 2.0 kB")
	late = must.Get(node.Open(t.Context(), away))
	defer late.Close()
	must.Succeed(t, late.Connect(t.Context(), u.node.Addrs()[0]))
	u.enter("#downloads [data-key=Resume]", "")
	u.see("#downloads", "Ready to save · 2.0 kB")
}
