package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// bystander is a peer without tickets, which asks nodes for blocks and notes what it hears.
type bystander struct {
	spy
	t        *testing.T
	exchange *exchange.Exchange
}

func newBystander(t *testing.T) bystander {
	h := newSpy(t)
	b := bystander{h, t, exchange.New(h, exchange.Options{})}
	ended := make(chan error)
	go func() { ended <- b.exchange.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	return b
}

// gets reports whether a node admits to having a block.
func (b bystander) gets(from *node.Node, c cid.Cid) bool {
	b.t.Helper()
	addr, err := peer.AddrInfoFromString(from.Addrs()[0])
	must.Succeed(b.t, err)
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	for again := time.Tick(10 * time.Millisecond); ; <-again {
		must.Succeed(b.t, b.Connect(ctx, *addr))
		if has, err := b.exchange.Ask(ctx, from.ID(), c); !errors.Is(err, exchange.ErrNotHeard) || ctx.Err() != nil {
			must.Succeed(b.t, err)
			return has
		}
	}
}

// expect checks of each block whether a node admits to having it.
func (b bystander) expect(when string, from *node.Node, want bool, blocks ...cid.Cid) {
	b.t.Helper()
	for _, c := range blocks {
		if got := b.gets(from, c); got != want {
			b.t.Errorf("%s: a stranger gets %s: %t", when, c, got)
		}
	}
}

func parsed(t *testing.T, text string) ticket.Ticket {
	t.Helper()
	given, err := ticket.Parse(text)
	must.Succeed(t, err)
	return given
}

// family returns a stored root and its children.
func family(t *testing.T, n *node.Node, root cid.Cid) []cid.Cid {
	t.Helper()
	b, err := n.Local().Get(t.Context(), root)
	must.Succeed(t, err)
	links, err := codec.Links(b)
	must.Succeed(t, err)
	all := []cid.Cid{root}
	for _, l := range links {
		all = append(all, l.Cid)
	}
	return all
}

// receive reads the file of a ticket.
func receive(t *testing.T, n *node.Node, text string) ([]byte, error) {
	s, err := n.OpenTicket(t.Context(), text)
	if err != nil {
		return nil, err
	}
	f, err := n.OpenFile(t.Context(), unixfs.Path{Root: s.Cid})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// mustReceive returns when the file of a ticket is stored.
func mustReceive(t *testing.T, n *node.Node, text string, want []byte) {
	t.Helper()
	if got, err := receive(t, n, text); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("received %d bytes of %d: %v", len(got), len(want), err)
	}
	for _, c := range family(t, awaitStored(t, n, parsed(t, text).Root), parsed(t, text).Root) {
		awaitStored(t, n, c)
	}
}

func awaitStored(t *testing.T, n *node.Node, c cid.Cid) *node.Node {
	t.Helper()
	for again, began := time.Tick(10*time.Millisecond), time.Now(); !here(t, n, c); <-again {
		if time.Since(began) > time.Minute {
			t.Fatalf("%s is not stored", c)
		}
	}
	return n
}

// Neither the issuer nor a receiver admits a private block to a stranger or names it, before or after a restart; and
// the receiver goes on seeding to other holders.
func TestStrangerGetsNoPrivateBlock(t *testing.T) {
	t.Parallel()
	o := node.Options{Repo: t.TempDir()}
	issuer, receiver, watcher, asker := online(t, node.Options{}), online(t, o), newBystander(t), newBystander(t)
	data := randomBytes(1, 3<<20)
	text := shared(t, issuer, data, node.ShareOptions{})
	blocks := family(t, issuer, parsed(t, text).Root)
	public, err := issuer.Add(t.Context(), bytes.NewReader(randomBytes(2, 100)), node.AddOptions{})
	must.Succeed(t, err)
	watcher.expect("not fetched", receiver, false, public.Cid)
	mustReceive(t, receiver, text, data)
	for _, c := range blocks {
		if watcher.of(c) {
			t.Errorf("a connected stranger has heard of %s", c)
		}
	}
	if !watcher.of(public.Cid) {
		t.Error("the watcher is deaf")
	}
	asker.expect("public", issuer, true, public.Cid)
	asker.expect("issuer", issuer, false, append(blocks, cid.NewCidV0(blocks[0].Hash()))...)
	asker.expect("receiver", receiver, false, blocks...)

	must.Succeed(t, errors.Join(issuer.Close(), receiver.Close()))
	receiver = online(t, o)
	asker.expect("restarted", receiver, false, blocks...)
	late := online(t, node.Options{})
	must.Succeed(t, late.Connect(t.Context(), receiver.Addrs()[0]))
	mustReceive(t, late, text, data)
}

// A pin or a legacy ticket opens private blocks to everyone, for as long as it lasts.
func TestPinOverridesTicket(t *testing.T) {
	t.Parallel()
	ctx, o, data, stranger := t.Context(), node.Options{Repo: t.TempDir()}, randomBytes(1, 2<<20), newBystander(t)
	n := online(t, o)
	root, err := n.Add(ctx, bytes.NewReader(data), node.AddOptions{})
	must.Succeed(t, err)
	blocks := family(t, n, root.Cid)
	shared(t, n, data, node.ShareOptions{})
	stranger.expect("pinned, then shared", n, true, blocks...)
	must.Succeed(t, n.Close())
	n = online(t, o)
	must.Succeed(t, n.Provide(ctx, root.Cid))
	stranger.expect("restarted", n, true, blocks...)
	must.Succeed(t, n.Unpin(ctx, root.Cid))
	stranger.expect("unpinned", n, false, blocks...)
	other := online(t, node.Options{})
	must.Succeed(t, n.Connect(ctx, other.Addrs()[0]))
	for what, err := range map[string]error{"provide": n.Provide(ctx, root.Cid), "offer": n.Offer(ctx, other.ID(), root.Cid)} {
		if !errors.Is(err, node.ErrPrivate) {
			t.Errorf("%s: %v", what, err)
		}
	}
	_, err = n.Add(ctx, bytes.NewReader(data), node.AddOptions{NoPin: true})
	must.Succeed(t, err)
	stranger.expect("added without a pin", n, false, blocks...)
	legacy := sharedByLegacyTicket(t, n, data)
	stranger.expect("legacy ticket", n, true, blocks...)
	_, err = n.Withdraw(ctx, legacy)
	must.Succeed(t, err)
	stranger.expect("legacy ticket withdrawn", n, false, blocks...)
	_, err = n.Pin(ctx, unixfs.Path{Root: root.Cid}, "", nil)
	must.Succeed(t, err)
	stranger.expect("pinned again", n, false, blocks...)
	must.Get(n.PinWithPrivate(ctx, unixfs.Path{Root: root.Cid}, "", nil))
	stranger.expect("published", n, true, blocks...)
}

// Blocks that no root reaches stay private: those of an unfinished share, and of withdrawn ones that an index rebuild
// brings back.
func TestOrphansStayPrivate(t *testing.T) {
	t.Parallel()
	ctx, o, stranger := t.Context(), node.Options{Repo: t.TempDir()}, newBystander(t)
	n := online(t, o)
	a := n.NewAdd(node.AddOptions{Share: &node.ShareOptions{}})
	first, err := a.File(ctx, "first", bytes.NewReader(randomBytes(1, 100)), 0, time.Time{})
	must.Succeed(t, err)
	_, err = a.File(ctx, "second", bytes.NewReader(randomBytes(2, 12<<20)), 0, time.Time{})
	must.Succeed(t, err)
	stranger.expect("being added", awaitStored(t, n, first.Cid), false, first.Cid)
	a.Abort()
	orphans := []cid.Cid{first.Cid}
	for _, text := range []string{shared(t, n, randomBytes(3, 2<<20), node.ShareOptions{}), sharedByLegacyTicket(t, n, randomBytes(4, 2<<20))} {
		root := parsed(t, text).Root
		orphans = append(orphans, family(t, n, root)...)
		must.Succeed(t, n.Unshare(ctx, root))
	}
	must.Succeed(t, n.Close())
	o.RebuildIndex = true
	n = online(t, o)
	for _, c := range orphans {
		if !here(t, n, c) {
			t.Fatalf("the rebuild has not brought back %s", c)
		}
	}
	stranger.expect("rebuilt", n, false, orphans...)
}

// A ticket ends alone and at once, also at the receivers that pass it on, and sharing anew does not revive it.
func TestWithdrawnTicketStaysDead(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	o, data := node.Options{Repo: t.TempDir()}, randomBytes(1, 2<<20)
	issuer, early, late := online(t, o), online(t, node.Options{}), online(t, node.Options{})
	wrong, right := shared(t, issuer, data, node.ShareOptions{}), shared(t, issuer, data, node.ShareOptions{})
	mustReceive(t, early, wrong, data)
	root, err := issuer.Withdraw(t.Context(), wrong)
	must.Succeed(t, err)
	if list, err := issuer.Tickets(t.Context(), root); err != nil || len(list) != 1 || list[0].ID != parsed(t, right).Secret.ID() {
		t.Errorf("left are %+v, %v", list, err)
	}
	shared(t, issuer, data, node.ShareOptions{})
	must.Succeed(t, late.Connect(t.Context(), early.Addrs()[0]))
	if _, err := receive(t, late, wrong); !errors.Is(err, node.ErrWithdrawn) || !errors.Is(err, block.ErrNotFound) {
		t.Errorf("withdrawn: %v", err)
	}
	mustReceive(t, late, right, data)

	must.Succeed(t, issuer.Close())
	if _, err := early.OpenTicket(t.Context(), wrong); !errors.Is(err, node.ErrWithdrawn) {
		t.Errorf("opened again: %v", err)
	}
	last := online(t, node.Options{})
	must.Succeed(t, last.Connect(t.Context(), early.Addrs()[0]))
	if _, err := receive(t, last, wrong); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("from a former receiver: %v", err)
	}
}

// The issuer enforces the expiry of each ticket by its own clock, whatever the receiver's copy says.
func TestTicketExpiresAlone(t *testing.T) {
	t.Parallel()
	issuer, receiver, data := online(t, node.Options{}), online(t, node.Options{}), randomBytes(1, 100)
	lasting := shared(t, issuer, data, node.ShareOptions{})
	var brief string
	_, err := issuer.Add(t.Context(), bytes.NewReader(data), node.AddOptions{Share: &node.ShareOptions{Expires: time.Now()}, Ticket: func(text string) { brief = text }})
	must.Succeed(t, err)
	extended := parsed(t, brief)
	extended.Expires = time.Time{}
	if _, err := receive(t, receiver, extended.String()); !errors.Is(err, node.ErrWithdrawn) {
		t.Errorf("expired: %v", err)
	}
	mustReceive(t, receiver, lasting, data)
}

// The holder of one ticket gets no block of another, from the issuer or from a receiver that holds both.
func TestProofGivesOnlyItsDAG(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	issuer, both, one := online(t, node.Options{}), online(t, node.Options{}), online(t, node.Options{})
	mine, theirs := randomBytes(1, 100), randomBytes(2, 100)
	given, other := shared(t, issuer, mine, node.ShareOptions{}), shared(t, issuer, theirs, node.ShareOptions{})
	mustReceive(t, both, given, mine)
	mustReceive(t, both, other, theirs)
	must.Succeed(t, one.Connect(t.Context(), both.Addrs()[0]))
	mustReceive(t, one, given, mine)
	if _, err := one.OpenFile(t.Context(), unixfs.Path{Root: parsed(t, other).Root}); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("by its CID: %v", err)
	}

	// Nor does a ticket that merely names the root, even where it was opened.
	must.Succeed(t, issuer.Close())
	made := parsed(t, other)
	made.Secret = ticket.Secret{1}
	_, err := both.OpenTicket(t.Context(), made.String())
	must.Succeed(t, err)
	if _, err := receive(t, one, made.String()); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("by another secret: %v", err)
	}
}

// A receiver names no CID to strangers when it reads a folder in any way, also after a restart.
func TestReceiverNamesNothing(t *testing.T) {
	t.Parallel()
	ctx, o, watch := t.Context(), node.Options{Repo: t.TempDir()}, newSpy(t)
	hub, issuer := online(t, node.Options{Host: watch}), online(t, node.Options{})
	a := issuer.NewAdd(node.AddOptions{Share: &node.ShareOptions{}})
	var blocks []cid.Cid
	for i, name := range []string{"a/first", "b/second", "c/third"} {
		l, err := a.File(ctx, name, bytes.NewReader(randomBytes(byte(i), 2<<20)), 0, time.Time{})
		must.Succeed(t, err)
		blocks = append(blocks, l.Cid)
	}
	root, err := a.Commit(ctx, nil)
	must.Succeed(t, err)
	blocks = append(append(blocks, family(t, issuer, blocks[1])...), family(t, issuer, root.Cid)...)
	text, err := issuer.Ticket(ctx, root.Cid)
	must.Succeed(t, err)
	o.Bootstrap = hub.Addrs()
	n := online(t, o)
	must.Succeed(t, n.Connect(ctx, hub.Addrs()[0]))
	_, err = n.OpenTicket(ctx, text)
	must.Succeed(t, err)
	for _, err := range n.List(ctx, unixfs.Path{Root: root.Cid, Segments: []string{"a"}}) {
		must.Succeed(t, err)
	}
	read(t, ctx, n, blocks[0])
	must.Succeed(t, n.Close())

	n = online(t, o)
	must.Succeed(t, n.Connect(ctx, hub.Addrs()[0]))
	for _, err := range n.List(ctx, unixfs.Path{Root: family(t, n, root.Cid)[3]}) { // never fetched, but linked
		must.Succeed(t, err)
	}
	_, err = fs.ReadFile(n.FSContext(ctx, root.Cid), "b/second")
	must.Succeed(t, err)
	must.Succeed(t, n.ExportCAR(ctx, unixfs.Path{Root: root.Cid}, io.Discard))
	for range n.FindProviders(ctx, blocks[1]) {
	}
	for _, c := range blocks {
		if watch.of(c) {
			t.Errorf("a stranger has heard of %s", c)
		}
	}
}
