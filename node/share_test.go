package node_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// shared adds data by a ticket, and returns that.
func shared(t *testing.T, n *node.Node, data []byte, o node.ShareOptions) string {
	t.Helper()
	root, err := n.Add(t.Context(), bytes.NewReader(data), node.AddOptions{Share: &o})
	if err != nil {
		t.Fatal(err)
	}
	text, err := n.Ticket(t.Context(), root.Cid)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func sharedByLegacyTicket(t *testing.T, n *node.Node, data []byte) string {
	t.Helper()
	return must.Get(n.Ticket(t.Context(), must.Get(n.AddWithLegacyTicket(t.Context(), data))))
}

// Whoever knows a CID of such a share can read it, so no list for strangers has one.
func TestListsOmitLegacyShares(t *testing.T) {
	ctx, n := t.Context(), online(t, node.Options{})
	sharedByLegacyTicket(t, n, randomBytes(1, 2<<20))
	for c, err := range n.Public().Blocks(ctx) {
		t.Errorf("the blocks include %s: %v", c, err)
	}
	must.Get(adapter.Of(n.Public()).GCEach(ctx, func(c cid.Cid) { t.Errorf("the collection names %s", c) }))
}

// Who knows nobody gets a file by a ticket alone.
func TestTicket(t *testing.T) {
	a, b := online(t, node.Options{}), online(t, node.Options{})
	data := randomBytes(1, 3<<20)
	text := shared(t, a, data, node.ShareOptions{Name: "holiday.mp4"})
	s, err := b.OpenTicket(t.Context(), text)
	if err != nil {
		t.Fatal(err)
	}
	if s.Name != "holiday.mp4" || s.Size != 3<<20 || s.Folder {
		t.Errorf("got %+v", s)
	}
	if !bytes.Equal(read(t, t.Context(), b, s.Cid), data) {
		t.Error("another file")
	}
}

// here tells whether a node has a block.
func here(t *testing.T, n *node.Node, c cid.Cid) bool {
	t.Helper()
	_, err := n.Local().Get(t.Context(), c)
	if err != nil && !errors.Is(err, block.ErrNotFound) {
		t.Fatal(err)
	}
	return err == nil
}

// What is shared is kept, by collections and restarts, until that is over; then it is gone, unless it is pinned. Sharing
// it again makes another ticket.
func TestShareIsKept(t *testing.T) {
	ctx, o := t.Context(), node.Options{Repo: t.TempDir()}
	n := online(t, o)
	text := shared(t, n, randomBytes(1, 2<<20), node.ShareOptions{Name: "a"})
	a, err := ticket.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	b, err := ticket.Parse(shared(t, n, randomBytes(2, 2<<20), node.ShareOptions{}))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Add(ctx, bytes.NewReader(randomBytes(2, 2<<20)), node.AddOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = online(t, o)
	if _, err := n.GC(ctx, node.GCOptions{}); err != nil {
		t.Fatal(err)
	}
	again, err := ticket.Parse(shared(t, n, randomBytes(1, 2<<20), node.ShareOptions{Name: "b"}))
	if err != nil || again.Secret == a.Secret || again.Name != "b" || !here(t, n, a.Root) {
		t.Errorf("shared again: %+v, %v", again, err)
	}
	count := 0
	for s, err := range n.Shares(ctx) {
		if count++; err != nil || !s.Cid.Equals(a.Root) && !s.Cid.Equals(b.Root) {
			t.Errorf("%+v, %v", s, err)
		}
	}
	if count != 2 {
		t.Errorf("%d shares", count)
	}
	if err := errors.Join(n.Unshare(ctx, a.Root), n.Unshare(ctx, b.Root)); err != nil {
		t.Fatal(err)
	}
	if here(t, n, a.Root) || !here(t, n, b.Root) {
		t.Errorf("the first is here: %t; the second, which is pinned: %t", here(t, n, a.Root), here(t, n, b.Root))
	}
	if err := n.Unshare(ctx, a.Root); !errors.Is(err, node.ErrNotShared) {
		t.Errorf("unshared twice: %v", err)
	}
}

// A ticket that cannot lead anywhere says why, and nothing of itself.
func TestUselessTickets(t *testing.T) {
	n, other, office := online(t, node.Options{}), online(t, node.Options{Network: "other"}), online(t, node.Options{PSK: make([]byte, 32)})
	good := shared(t, n, []byte("hello"), node.ShareOptions{})
	old := shared(t, n, []byte("old"), node.ShareOptions{Expires: time.Now()})
	for _, c := range []struct {
		node *node.Node
		text string
		want error
	}{
		{n, old, node.ErrExpired},
		{other, good, node.ErrNetwork},
		{office, good, node.ErrNetwork},
		{n, good[:len(good)-1], ticket.ErrDamaged},
		{n, "hello", ticket.ErrTicket},
	} {
		if _, err := c.node.OpenTicket(t.Context(), c.text); !errors.Is(err, c.want) || strings.Contains(err.Error(), good[6:16]) {
			t.Errorf("got %v, want %v", err, c.want)
		}
	}
	for s := range n.Shares(t.Context()) {
		if s.Size != 5 {
			t.Errorf("%+v is over", s)
		}
	}
}

// What is shared in public is found by its name too.
func TestSharePublic(t *testing.T) {
	hub := online(t, node.Options{})
	n := online(t, node.Options{Bootstrap: hub.Addrs()})
	if err := n.Connect(t.Context(), hub.Addrs()[0]); err != nil {
		t.Fatal(err)
	}
	s, err := ticket.Parse(shared(t, n, randomBytes(3, 1<<20), node.ShareOptions{Public: true}))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for ctx.Err() == nil { // until the record has been sent
		for p, err := range hub.FindProviders(ctx, s.Root) {
			if err == nil && p.ID == n.ID() {
				return
			}
		}
	}
	t.Error("nobody finds it")
}
