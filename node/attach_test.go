package node_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

const albumName = "album"

// newAlbum creates a private document that the others may write.
func newAlbum(t *testing.T, n *node.Node, others ...*node.Node) *replica.Doc {
	o := replica.PrivateOptions{Recovery: newCard()}
	for _, other := range others {
		o.Members = append(o.Members, commit.Grant{Card: docs(t, other).Card(), Role: commit.Write})
	}
	return must.Get(docs(t, n).CreatePrivate(t.Context(), albumName, o))
}

func setValue(t *testing.T, d *replica.Doc, key string, v any) {
	must.Get(d.Update(t.Context(), func(tx *crdt.Tx) error { tx.Set(key, v); return nil }))
}

func attachTo(t *testing.T, n *node.Node, d *replica.Doc, key string, content []byte) commit.Blob {
	b := must.Get(n.Attach(t.Context(), bytes.NewReader(content), key))
	setValue(t, d, key, b)
	return b
}

// handOver gives n a document as it is now, and connects n to the peers.
func handOver(t *testing.T, d *replica.Doc, n *node.Node, peers ...*node.Node) *replica.Doc {
	var archive bytes.Buffer
	must.Succeed(t, d.Export(t.Context(), &archive))
	here := must.Get(docs(t, n).Import(t.Context(), &archive, albumName))
	for _, p := range peers {
		must.Succeed(t, n.Connect(t.Context(), p.Addrs()[0]))
	}
	return here
}

func readAttachment(t *testing.T, n *node.Node, b commit.Blob) ([]byte, error) {
	a, err := n.OpenAttachment(t.Context(), b)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	return io.ReadAll(a)
}

func wantAttachment(t *testing.T, n *node.Node, b commit.Blob, want []byte) {
	t.Helper()
	if got, err := readAttachment(t, n, b); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("read %d bytes of %d: %v", len(got), len(want), err)
	}
}

func isComplete(t *testing.T, n *node.Node, d *replica.Doc, b commit.Blob) bool {
	return must.Get(n.Attachments(t.Context(), d.ID())).Complete[b.Root]
}

// A member who has opened an attachment keeps it, while its cache makes room for other files.
func TestAttachmentOutlastsEviction(t *testing.T) {
	ann, bob := online(t, node.Options{}), online(t, node.Options{Repo: t.TempDir(), StorageMax: node.StorageMaxMin})
	d, content := newAlbum(t, ann, bob), randomBytes(1, 2<<20)
	attachTo(t, ann, d, "file", content)
	v, _, err := handOver(t, d, bob, ann).Get(t.Context(), "file")
	must.Succeed(t, err)
	wantAttachment(t, bob, v.(commit.Blob), content)
	must.Succeed(t, ann.Close())
	for i := byte(2); bob.Stats().CollectedBytes == 0; i++ {
		must.Get(bob.Add(t.Context(), bytes.NewReader(randomBytes(i, 30<<20)), node.AddOptions{NoPin: true}))
	}
	wantAttachment(t, bob, v.(commit.Blob), content)
}

// A part costs only its blocks. They are kept, and the rest is no damage until it was fetched.
func TestAttachmentInPart(t *testing.T) {
	dir := t.TempDir()
	ann, bob := online(t, node.Options{}), online(t, node.Options{Repo: dir})
	d, content := newAlbum(t, ann, bob), randomBytes(1, 16<<20)
	b := attachTo(t, ann, d, "film", content)
	handOver(t, d, bob, ann)
	a, part := must.Get(bob.OpenAttachment(t.Context(), b)), make([]byte, 100)
	if _, err := a.ReadAt(part, 8<<20); err != nil || !bytes.Equal(part, content[8<<20:][:100]) {
		t.Fatalf("read a part: %v", err)
	}
	must.Succeed(t, a.Close())
	gc := must.Get(bob.GC(t.Context(), node.GCOptions{}))
	if gc.Removed > 0 || gc.Kept < 4 || gc.Kept > 9 || isComplete(t, bob, d, b) {
		t.Errorf("after reading a part of 17 blocks: %+v", gc)
	}
	if res := must.Get(bob.Verify(t.Context(), node.VerifyOptions{})); res.Missing > 0 {
		t.Errorf("verify takes unfetched blocks for damage: %+v", res)
	}
	backUp(t, bob, t.TempDir())

	must.Succeed(t, bob.FetchAttachments(t.Context(), d.ID()))
	lost := must.Get(bob.Local().Get(t.Context(), family(t, bob, b.Root)[3]))
	must.Succeed(t, bob.Close())
	rot(t, dir, lost.RawData()[:64])
	bob = mustOpen(t, dir)
	if res := must.Get(bob.Verify(t.Context(), node.VerifyOptions{})); res.Missing != 1 {
		t.Errorf("verify overlooks a lost block of a complete attachment: %+v", res)
	}
	must.Succeed(t, bob.Close())
	bob = online(t, node.Options{Repo: dir, Bootstrap: ann.Addrs()})
	must.Succeed(t, bob.Connect(t.Context(), ann.Addrs()[0]))
	if res := must.Get(bob.Verify(t.Context(), node.VerifyOptions{})); res.Missing != 0 {
		t.Errorf("verify does not refetch from a member: %+v", res)
	}
}

// The policy survives a restart and a restore, and the restored member serves another while the author is away.
func TestAttachmentPolicyAndSeeding(t *testing.T) {
	dir, saved := t.TempDir(), t.TempDir()
	ann, bob, cat := online(t, node.Options{}), online(t, node.Options{Repo: dir}), online(t, node.Options{})
	d, content := newAlbum(t, ann, bob, cat), randomBytes(1, 3<<20)
	first := attachTo(t, ann, d, "first", content)
	handOver(t, d, bob)
	must.Succeed(t, bob.SetFetchAttachments(t.Context(), d.ID(), true))
	must.Succeed(t, bob.Close())
	bob = online(t, node.Options{Repo: dir})
	must.Succeed(t, bob.Connect(t.Context(), ann.Addrs()[0]))
	second := attachTo(t, ann, d, "second", nil)
	testbed.Await(t, time.Minute, "fetch by policy", func() bool { return isComplete(t, bob, d, first) && isComplete(t, bob, d, second) })
	handOver(t, d, cat)
	must.Succeed(t, ann.Close())
	backUp(t, bob, saved)
	must.Succeed(t, bob.Close())

	dir = t.TempDir()
	bob = mustOpen(t, dir)
	must.Get(bob.Restore(t.Context(), []string{saved}, node.RestoreOptions{Key: true}))
	must.Succeed(t, bob.Close())
	bob = online(t, node.Options{Repo: dir})
	must.Get(bob.GC(t.Context(), node.GCOptions{}))
	if status := must.Get(bob.Attachments(t.Context(), d.ID())); !status.FetchAll || !status.Complete[first.Root] {
		t.Errorf("after a restore: %+v", status)
	}
	newBystander(t).expect("after a restore", bob, false, family(t, bob, first.Root)...)
	must.Succeed(t, cat.Connect(t.Context(), bob.Addrs()[0]))
	wantAttachment(t, cat, first, content)
	wantAttachment(t, cat, second, nil)
}

// Two members who have one half each complete each other.
func TestAttachmentSwarm(t *testing.T) {
	ann, bob, cat := online(t, node.Options{}), online(t, node.Options{}), online(t, node.Options{})
	d, content := newAlbum(t, ann, bob, cat), randomBytes(1, 12<<20)
	b := attachTo(t, ann, d, "film", content)
	for i, n := range []*node.Node{cat, bob} {
		handOver(t, d, n, ann)
		a := must.Get(n.OpenAttachment(t.Context(), b))
		must.Get(a.ReadAt(make([]byte, 6<<20), int64(1-i)*6<<20))
		must.Succeed(t, a.Close())
	}
	must.Succeed(t, ann.Close())
	must.Succeed(t, cat.Connect(t.Context(), bob.Addrs()[0]))
	fetched := make(chan error)
	go func() { fetched <- bob.FetchAttachments(t.Context(), d.ID()) }()
	must.Succeed(t, errors.Join(cat.FetchAttachments(t.Context(), d.ID()), <-fetched))
	wantAttachment(t, bob, b, content)
	wantAttachment(t, cat, b, content)
}

// Strangers and removed members get no block, and the DHT has no record.
func TestAttachmentIsForMembers(t *testing.T) {
	testbed.Long(t)
	ann := online(t, node.Options{})
	bob, eve := online(t, node.Options{Bootstrap: ann.Addrs()}), online(t, node.Options{Bootstrap: ann.Addrs()})
	d := newAlbum(t, ann, bob)
	b := attachTo(t, ann, d, "film", randomBytes(1, 8<<20))
	handOver(t, d, bob, ann)
	a := must.Get(bob.OpenAttachment(t.Context(), b)) // admitted, and still fetching
	defer a.Close()
	stranger := newBystander(t)
	stranger.expect("author", ann, false, family(t, ann, b.Root)...)
	stranger.expect("member", awaitStored(t, bob, b.Root), false, b.Root)
	if _, err := ann.Public().Local().Get(t.Context(), b.Root); err == nil {
		t.Error("a public gateway gets the root")
	}
	if got := providers(t, eve, b.Root); got > 0 {
		t.Errorf("the DHT has %d records of the root", got)
	}

	handOver(t, d, eve, ann) // she has the commits, and even the file's key
	if _, err := readAttachment(t, eve, b); !errors.Is(err, node.ErrAttachmentUnavailable) {
		t.Errorf("a stranger reads the attachment: %v", err)
	}
	must.Get(d.Amend(t.Context(), crdt.Amendment{Remove: &crdt.Removal{Device: docs(t, bob).Author()}}))
	if _, err := a.ReadAt(make([]byte, 1), 4<<20); !errors.Is(err, node.ErrAttachmentUnavailable) {
		t.Errorf("a removed member reads on: %v", err)
	}
}

// The gateway of a member that has not fetched an attachment cannot get it for a stranger.
func TestAttachmentStaysOffGateways(t *testing.T) {
	testbed.Long(t)
	ann, bob, cat := online(t, node.Options{}), online(t, node.Options{}), online(t, node.Options{})
	d := newAlbum(t, ann, bob, cat)
	b := attachTo(t, ann, d, "note", []byte("note"))
	handOver(t, d, cat)
	handOver(t, d, bob, cat)
	if _, err := readAttachment(t, bob, b); !errors.Is(err, node.ErrAttachmentUnavailable) { // Bob has greeted Cat now
		t.Fatalf("read without a source: %v", err)
	}
	must.Succeed(t, bob.Connect(t.Context(), ann.Addrs()[0]))
	wantAttachment(t, bob, b, []byte("note"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := cat.Public().Session(ctx).Get(ctx, b.Root); err == nil {
		t.Error("the gateway gets the ciphertext")
	}
}

// A new attachment is safe before its commit, and a failed one leaves only garbage.
func TestAttachmentBeforeItsCommit(t *testing.T) {
	dir, content := t.TempDir(), randomBytes(1, 2<<20)
	n := mustOpen(t, dir)
	b := must.Get(n.Attach(t.Context(), bytes.NewReader(content), ""))
	cut := io.MultiReader(bytes.NewReader(randomBytes(2, 10<<20)), iotest.ErrReader(io.ErrUnexpectedEOF))
	if _, err := n.Attach(t.Context(), cut, ""); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("attach a stream that breaks: %v", err)
	}
	if _, err := n.Attach(t.Context(), strings.NewReader(""), "\xff"); err == nil {
		t.Error("a name that is not UTF-8 is accepted")
	}
	must.Succeed(t, n.Close())
	n = mustOpen(t, dir)
	if got := heldBlocks(t, n); got != 4 {
		t.Errorf("GC keeps %d blocks, want 4", got)
	}
	wantAttachment(t, n, b, content)
	if b.Key[0]++; !errors.Is(second(readAttachment(t, n, b)), node.ErrAttachmentDamaged) {
		t.Error("another key opens the attachment")
	}
}

// A removed attachment stays for undo, until a compaction drops its history.
func TestAttachmentIsReleasedAtAHorizon(t *testing.T) {
	n := online(t, node.Options{Offline: true})
	d := newAlbum(t, n)
	attachTo(t, n, d, "file", []byte("old"))
	b := attachTo(t, n, d, "file", []byte("new"))
	for i := range 20 {
		setValue(t, d, "filler", i)
	}
	if got := heldBlocks(t, n); got != 2 {
		t.Errorf("before the compaction GC keeps %d blocks", got)
	}
	must.Get(d.Compact(t.Context()))
	if c := must.Get(d.CompactNow(t.Context())); heldBlocks(t, n) != 1 {
		t.Errorf("after %+v GC keeps %d blocks", c, heldBlocks(t, n))
	}
	wantAttachment(t, n, b, []byte("new"))
}
