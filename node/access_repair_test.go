package node_test

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A pin that has lost a block serves it to everyone again, even if it comes back by a ticket.
func TestPinRepairedByTicketStaysPublic(t *testing.T) {
	t.Parallel()
	for lost := range 2 { // the root, a leaf
		store, data := blockstore.NewMem(), randomBytes(1, 2<<20)
		issuer, n := online(t, node.Options{}), online(t, node.Options{Store: store})
		root, err := n.Add(t.Context(), bytes.NewReader(data), node.AddOptions{})
		must.Succeed(t, err)
		blocks := family(t, n, root.Cid)
		must.Succeed(t, store.Delete(t.Context(), blocks[lost]))
		mustReceive(t, n, shared(t, issuer, data, node.ShareOptions{}), data)
		newBystander(t).expect("repaired", n, true, blocks...)
	}
}

// Verify repairs a share from a receiver, and names the lost block to no stranger.
func TestVerifyRepairsShareInPrivate(t *testing.T) {
	t.Parallel()
	o, data, watcher := node.Options{Repo: t.TempDir()}, randomBytes(1, 2<<20), newBystander(t)
	issuer, receiver := online(t, o), online(t, node.Options{})
	text := shared(t, issuer, data, node.ShareOptions{})
	mustReceive(t, receiver, text, data)
	lost := family(t, issuer, parsed(t, text).Root)[1]
	must.Succeed(t, issuer.Close())
	store, err := disk.Open(o.Repo+"/blocks", disk.Options{})
	must.Succeed(t, err)
	must.Succeed(t, errors.Join(store.Delete(t.Context(), lost), store.Close()))

	issuer = online(t, o)
	must.Succeed(t, issuer.Connect(t.Context(), receiver.Addrs()[0]))
	watcher.expect("absent", issuer, false, parsed(t, text).Secret.Key())
	if res, err := issuer.Verify(t.Context(), node.VerifyOptions{}); err != nil || res.Missing != 0 || !here(t, issuer, lost) {
		t.Errorf("got %+v, %v", res, err)
	}
	if watcher.of(lost) {
		t.Error("a stranger has heard of the block")
	}
	watcher.expect("repaired", issuer, false, lost)
}

// A running fetch proves its ticket again to an issuer that has restarted, and fails when the ticket is withdrawn.
func TestFetchFollowsItsTicket(t *testing.T) {
	t.Parallel()
	ctx, o := t.Context(), node.Options{Repo: t.TempDir()}
	issuer, receiver := online(t, o), online(t, node.Options{})
	text := shared(t, issuer, randomBytes(1, 3<<20), node.ShareOptions{})
	blocks := family(t, issuer, parsed(t, text).Root)
	_, err := receiver.OpenTicket(ctx, text)
	must.Succeed(t, err)
	s := receiver.Session(ctx)
	_, err = s.Get(ctx, blocks[0])
	must.Succeed(t, errors.Join(err, issuer.Close()))
	issuer = online(t, o)
	must.Succeed(t, issuer.Connect(ctx, receiver.Addrs()[0]))
	_, err = s.Get(ctx, blocks[1])
	must.Succeed(t, errors.Join(err, issuer.Unshare(ctx, blocks[0])))
	if _, err = s.Get(ctx, blocks[2]); !errors.Is(err, node.ErrWithdrawn) {
		t.Errorf("withdrawn: %v", err)
	}
}

// Content whose share has ended can be published, here or elsewhere.
func TestWithdrawnContentCanBePublished(t *testing.T) {
	t.Parallel()
	ctx, stranger := t.Context(), newBystander(t)
	n, other := online(t, node.Options{Repo: t.TempDir()}), online(t, node.Options{})
	must.Succeed(t, n.Connect(ctx, other.Addrs()[0]))
	for i, publisher := range []*node.Node{n, other} {
		data := randomBytes(byte(i), 2<<20)
		root := parsed(t, shared(t, n, data, node.ShareOptions{})).Root
		must.Succeed(t, n.Unshare(ctx, root))
		_, err := publisher.Add(ctx, bytes.NewReader(data), node.AddOptions{NoPin: true})
		must.Succeed(t, err)
		must.Succeed(t, n.ExportCAR(ctx, unixfs.Path{Root: root}, new(bytes.Buffer)))
		stranger.expect("published", awaitStored(t, n, root), true, root)
	}
}

// A receiver that has published a share repairs it by its ticket, since the issuer serves it to nobody else.
func TestPinnedDownloadIsRepairedByTicket(t *testing.T) {
	t.Parallel()
	store, data := blockstore.NewMem(), randomBytes(1, 2<<20)
	o := node.Options{Repo: t.TempDir(), Store: store}
	issuer, n := online(t, node.Options{}), online(t, o)
	text := shared(t, issuer, data, node.ShareOptions{})
	mustReceive(t, n, text, data)
	root, err := n.PinWithPrivate(t.Context(), unixfs.Path{Root: parsed(t, text).Root}, "", nil)
	must.Succeed(t, err)
	blocks := family(t, n, root)
	for _, lost := range blocks[:2] {
		must.Succeed(t, errors.Join(n.Close(), store.Delete(t.Context(), lost)))
		n = online(t, o)
		mustReceive(t, n, text, data)
		stranger := newBystander(t)
		for began := time.Now(); !stranger.gets(n, blocks[2]) && time.Since(began) < time.Minute; {
			// The pin is walked again just after the block is stored.
		}
		stranger.expect("repaired", n, true, blocks...)
	}
}
