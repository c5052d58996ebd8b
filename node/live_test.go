package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

const liveID = "/maps"

// publishText publishes a version, and returns the ticket.
func publishText(t *testing.T, n *node.Node, text string, o node.ShareOptions) (ticket string) {
	t.Helper()
	o.Live = liveID
	addText(t, n, text, node.AddOptions{Share: &o, Ticket: func(text string) { ticket = text }})
	return ticket
}

func cidOfText(t *testing.T, n *node.Node, text string) cid.Cid {
	return addText(t, n, text, node.AddOptions{OnlyHash: true})
}

// follower is a running Follow.
type follower struct {
	*node.Node
	t    *testing.T
	next func() (node.Version, error, bool)
}

func startFollowing(t *testing.T, n *node.Node, ref string) follower {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	next, stop := iter.Pull2(n.Follow(ctx, ref))
	t.Cleanup(func() { cancel(); stop() })
	return follower{n, t, next}
}

// await returns when a version has arrived and is stored.
func (f follower) await(text string) node.Version {
	f.t.Helper()
	for {
		v, err, _ := f.next()
		if must.Succeed(f.t, err); v.Cid == cidOfText(f.t, f.Node, text) {
			read(f.t, f.t.Context(), f.Node, v.Cid)
			awaitStored(f.t, f.Node, v.Cid)
			return v
		}
	}
}

func (f follower) awaitEnd(want error) {
	f.t.Helper()
	var err error
	for err == nil {
		_, err, _ = f.next()
	}
	if !errors.Is(err, want) {
		f.t.Errorf("Follow has ended with %v, want %v", err, want)
	}
}

func awaitFollowingPin(t *testing.T, n *node.Node, root cid.Cid) {
	t.Helper()
	testbed.Await(t, time.Minute, "move of the pin", func() bool {
		for p, err := range n.FollowingPins(t.Context()) {
			return must.Get(p, err).Cid == root
		}
		return false
	})
}

func TestLiveShareIsPrivateAndOutlivesItsPublisher(t *testing.T) {
	t.Parallel()
	publisher, stranger, o := unrelayed(t, node.Options{}), newBystander(t), node.Options{Repo: t.TempDir()}
	addText(t, publisher, "two", node.AddOptions{NoPin: true}) // cached, and so without a label
	text := publishText(t, publisher, "one", node.ShareOptions{})
	first := startFollowing(t, unrelayed(t, o), text)
	one := first.await("one")
	if publishText(t, publisher, "two", node.ShareOptions{}) != text {
		t.Error("the ticket has changed")
	}
	two := first.await("two")
	stranger.expect("at the publisher", publisher, false, one.Cid, two.Cid)
	if _, err := first.Newest(t.Context(), "/ipns/"+parsed(t, text).Root.String()); !errors.Is(err, node.ErrNameNotFound) {
		t.Errorf("resolve the key of a private share: %v", err)
	}
	must.Succeed(t, errors.Join(publisher.Close(), first.Close()))

	seed, late := unrelayed(t, o), unrelayed(t, node.Options{})
	must.Succeed(t, late.Connect(t.Context(), seed.Addrs()[0]))
	if v := startFollowing(t, late, text).await("two"); v.Source != node.SourceFollowers || two.Source != node.SourcePublisher {
		t.Errorf("the sources are %s and then %s", two.Source, v.Source)
	}
	opened := must.Get(late.OpenTicket(t.Context(), text)).Cid
	stranger.expect("at a follower", seed, false, one.Cid, opened)
	must.Succeed(t, seed.Close())
	if _, err := late.Newest(t.Context(), text); !errors.Is(err, node.ErrNoVersion) || opened != two.Cid {
		t.Errorf("got %s, and without any holder: %v", opened, err)
	}
}

// isListed is like here, but reads no block: a removal would spare that one.
func isListed(t *testing.T, n *node.Node, c cid.Cid) bool {
	for stored, err := range n.Blocks(t.Context()) {
		if bytes.Equal(must.Get(stored, err).Hash(), c.Hash()) {
			return true
		}
	}
	return false
}

func TestOldVersionsAreBoundedByTheSizeOfTheShare(t *testing.T) {
	t.Parallel()
	o := node.Options{Repo: t.TempDir()}
	publisher := unrelayed(t, o)
	version := func(number int) string { return strings.Repeat(fmt.Sprint(number), 300_000) }
	pinned := addText(t, publisher, version(2), node.AddOptions{})
	var text string
	for number := range 5 {
		text = publishText(t, publisher, version(number), node.ShareOptions{})
	}
	first := cidOfText(t, publisher, version(0))
	if !here(t, publisher, first) {
		t.Fatal("a version within the limits was removed")
	}

	must.Succeed(t, publisher.Close())
	publisher = unrelayed(t, o)
	second := cidOfText(t, publisher, version(1))
	release := publisher.Session(t.Context()).Hold(first) // as a slow download does
	publishText(t, publisher, version(5), node.ShareOptions{})
	testbed.Await(t, time.Minute, "removal of the second version", func() bool { return !isListed(t, publisher, second) })
	if !here(t, publisher, first) {
		t.Fatal("a version in use was removed")
	}
	release()
	testbed.Await(t, time.Minute, "removal of the first version", func() bool { return !isListed(t, publisher, first) })
	for _, c := range []cid.Cid{pinned, cidOfText(t, publisher, version(4)), cidOfText(t, publisher, version(5))} {
		if !here(t, publisher, c) {
			t.Errorf("%s was removed", c)
		}
	}

	must.Get(publisher.Withdraw(t.Context(), text))
	if here(t, publisher, cidOfText(t, publisher, version(3))) {
		t.Error("an old version has outlasted its share")
	}
}

func TestLiveTermsAndWithdrawal(t *testing.T) {
	t.Parallel()
	publisher := unrelayed(t, node.Options{})
	add := func(o node.ShareOptions) error {
		o.Live = liveID
		_, err := publisher.Add(t.Context(), strings.NewReader("refused"), node.AddOptions{Share: &o})
		return err
	}
	text := publishText(t, publisher, "one", node.ShareOptions{})
	for _, o := range []node.ShareOptions{{Public: true}, {Internet: true}, {Expires: time.Now().Add(time.Hour)}} {
		if err := add(o); !errors.Is(err, node.ErrLiveTerms) {
			t.Errorf("%+v: %v", o, err)
		}
	}
	publishText(t, publisher, "two", node.ShareOptions{Update: true})
	publishText(t, publisher, "three", node.ShareOptions{Update: true})
	if res := must.Get(publisher.GC(t.Context(), node.GCOptions{})); res.Kept != 2 {
		t.Errorf("%d versions are kept, want 2", res.Kept)
	}
	f := startFollowing(t, unrelayed(t, node.Options{}), text)
	three := f.await("three")
	must.Get(publisher.Withdraw(t.Context(), text))
	f.awaitEnd(node.ErrWithdrawn)
	if err := add(node.ShareOptions{Update: true}); !errors.Is(err, node.ErrNotShared) || here(t, publisher, three.Cid) {
		t.Errorf("an update after the withdrawal: %v", err)
	}
	brief := publishText(t, publisher, "four", node.ShareOptions{Expires: time.Now().Add(2 * time.Second)})
	startFollowing(t, unrelayed(t, node.Options{}), text).awaitEnd(node.ErrWithdrawn)
	startFollowing(t, f.Node, brief).awaitEnd(node.ErrExpired)
	startFollowing(t, f.Node, three.Cid.String()).awaitEnd(node.ErrNotLive)
}

// The repo is copied back by hand, so nothing marks it as restored.
func TestLiveFollowerNeverGoesBack(t *testing.T) {
	t.Parallel()
	dir, saved, f := t.TempDir(), t.TempDir(), unrelayed(t, node.Options{})
	publisher := unrelayed(t, node.Options{Repo: dir})
	key := parsed(t, publishText(t, publisher, "one", node.ShareOptions{})).Root
	must.Succeed(t, errors.Join(publisher.Close(), os.CopyFS(saved, os.DirFS(dir)), os.Chmod(filepath.Join(saved, "key"), 0o600)))
	publisher = unrelayed(t, node.Options{Repo: dir})
	publishText(t, publisher, "two", node.ShareOptions{Update: true})
	three := must.Get(f.Newest(t.Context(), publishText(t, publisher, "three", node.ShareOptions{})))
	must.Succeed(t, publisher.Close())

	publisher = unrelayed(t, node.Options{Repo: saved})
	running := startFollowing(t, f, must.Get(publisher.Ticket(t.Context(), key)))
	if v, err, _ := running.next(); v.Cid != three.Cid {
		t.Errorf("the follower has gone back to %+v: %v", v, err)
	}
	publishText(t, publisher, "one", node.ShareOptions{})
	running.await("one")
}

func TestLivePublicName(t *testing.T) {
	t.Parallel()
	publisher := unrelayed(t, node.Options{})
	mirror := unrelayed(t, node.Options{Bootstrap: publisher.Addrs()})
	text := publishText(t, publisher, "one", node.ShareOptions{Public: true})
	name := "/ipns/" + parsed(t, text).Root.String()
	startFollowing(t, mirror, name).await("one")
	if _, err := unrelayed(t, node.Options{Bootstrap: publisher.Addrs()}).Newest(t.Context(), name); err != nil {
		t.Errorf("a node that has just started: %v", err)
	}
	must.Get(mirror.PinNewest(t.Context(), name, "", nil))
	publishText(t, publisher, "two", node.ShareOptions{Update: true})
	two := startFollowing(t, unrelayed(t, node.Options{}), text).await("two").Cid
	awaitFollowingPin(t, mirror, two)
	for _, n := range []*node.Node{publisher, mirror} {
		if !must.Get(n.IsPublished(t.Context(), two)) || must.Get(n.IsPublished(t.Context(), cidOfText(t, n, "one"))) {
			t.Error("not just the newest version is published")
		}
	}
	must.Get(publisher.Withdraw(t.Context(), text))
	if names := must.Get(publisher.Names(t.Context())); len(names) > 0 {
		t.Errorf("the name is still renewed: %v", names)
	}
}

func TestLiveNameCannotPinPrivateContent(t *testing.T) {
	t.Parallel()
	n := online(t, node.Options{Offline: true})
	name := must.Get(n.PublishName(t.Context(), cidOfText(t, n, "secret").String(), node.PublishOptions{})).Name
	addText(t, n, "secret", node.AddOptions{Share: &node.ShareOptions{}})
	if _, err := n.PinNewest(t.Context(), "/ipns/"+name, "", nil); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("got %v", err)
	}
}

func TestLiveOverTheInternet(t *testing.T) {
	public := standIn(t)
	publisher := unrelayed(t, node.Options{})
	given := parsed(t, publishText(t, publisher, "one", node.ShareOptions{Internet: true}))
	testbed.Await(t, time.Minute, "provider record of the ticket's key", func() bool { return hasProvider(t, public, given.Secret.Key()) })
	given.Peer.Addrs = nil // as if its relays had gone
	f := startFollowing(t, unrelayed(t, node.Options{Network: "other"}), given.String())
	f.await("one")
	publishText(t, publisher, "two", node.ShareOptions{Update: true})
	if c := f.await("two").Cid; hasProvider(t, public, c) || fetchesSoon(t, public, c) || f.Stats().DHT.TableSize > 0 {
		t.Error("the share has crossed the border")
	}
}

func TestLivePinSkipsAVanishedVersionAfterARestart(t *testing.T) {
	t.Parallel()
	publisher, o := unrelayed(t, node.Options{}), node.Options{Repo: t.TempDir()}
	mirror := unrelayed(t, o)
	must.Get(mirror.PinNewest(t.Context(), publishText(t, publisher, "one", node.ShareOptions{}), "", nil))
	must.Succeed(t, mirror.Close())
	path := filepath.Join(t.TempDir(), "file")
	must.Succeed(t, os.WriteFile(path, randomBytes(1, 2<<20), 0o600))
	file := must.Get(os.Open(path))
	vanished := must.Get(publisher.Add(t.Context(), file, node.AddOptions{InPlace: true, Share: &node.ShareOptions{Live: liveID}}))
	must.Succeed(t, errors.Join(file.Close(), os.Remove(path)))
	mirror = awaitStored(t, unrelayed(t, o), vanished.Cid)
	publishText(t, publisher, "three", node.ShareOptions{})
	awaitFollowingPin(t, mirror, cidOfText(t, mirror, "three"))
	newBystander(t).expect("under a following pin", mirror, false, cidOfText(t, mirror, "three"))
}

type readCounter struct {
	blockstore.Store
	reads atomic.Int64
}

func (s *readCounter) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	s.reads.Add(1)
	return s.Store.Get(ctx, c)
}

func TestLiveVersionCostsItsChanges(t *testing.T) {
	t.Parallel()
	const folders = 400
	stores := []*readCounter{{Store: blockstore.NewMem()}, {Store: blockstore.NewMem()}}
	publisher, mirror := unrelayed(t, node.Options{Store: stores[0]}), unrelayed(t, node.Options{Store: stores[1]})
	var text string
	publish := func(change string) cid.Cid {
		a := publisher.NewAdd(node.AddOptions{Share: &node.ShareOptions{Live: liveID}, Ticket: func(s string) { text = s }})
		for i := range folders {
			must.Get(a.File(t.Context(), fmt.Sprintf("%d/%d/file", i%20, i), strings.NewReader(fmt.Sprint(i)), 0, time.Time{}))
		}
		must.Get(a.File(t.Context(), "0/0/log", strings.NewReader(change), 0, time.Time{}))
		return must.Get(a.Commit(t.Context(), nil)).Cid
	}
	publish("one")
	must.Get(mirror.PinNewest(t.Context(), text, "", nil))
	for _, s := range stores {
		s.reads.Store(0)
	}
	awaitFollowingPin(t, mirror, publish("two"))
	if a, b := stores[0].reads.Load(), stores[1].reads.Load(); max(a, b) > folders/10 {
		t.Errorf("for 4 new blocks the publisher has read %d, and the follower %d", a, b)
	}
}
