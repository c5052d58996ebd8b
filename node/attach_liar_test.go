package node_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// An attachment that is larger than its root declares is not kept, and does not stop the others.
func TestAttachmentLargerThanDeclared(t *testing.T) {
	store := blockstore.NewMem()
	liar, bob := online(t, node.Options{Store: store}), online(t, node.Options{})
	honest := must.Get(liar.Add(t.Context(), bytes.NewReader(randomBytes(1, 4<<20)), node.AddOptions{})).Cid
	const oneMiB, sixteenKiB = "\x18\x80\x80\x40", "\x18\x80\x80\x01" // a link's Tsize
	data := bytes.ReplaceAll(must.Get(store.Get(t.Context(), honest)).RawData(), []byte(oneMiB), []byte(sixteenKiB))
	root := must.Get(block.Verify(must.Get(honest.Prefix().Sum(data)), data))
	must.Succeed(t, store.Put(t.Context(), root))
	d := newAlbum(t, liar, bob)
	setValue(t, d, "lie", commit.Blob{Root: root.Cid(), Size: 1})
	good := attachTo(t, liar, d, "note", []byte("note"))
	handOver(t, d, bob, liar)
	if err := bob.FetchAttachments(t.Context(), d.ID()); !errors.Is(err, node.ErrAttachmentDamaged) {
		t.Errorf("fetch: %v", err)
	}
	must.Succeed(t, liar.Close())
	if got := heldBlocks(t, bob); got != 1 || !isComplete(t, bob, d, good) {
		t.Errorf("GC keeps %d blocks, want only the honest attachment's", got)
	}
}

// A writer who lists the root of another member's private share is not served that share.
func TestAttachmentReachesNoShare(t *testing.T) {
	testbed.Long(t)
	ann, liar := online(t, node.Options{}), online(t, node.Options{})
	lie := commit.Blob{Root: addText(t, ann, "secret", node.AddOptions{Share: &node.ShareOptions{}})}
	d := newAlbum(t, liar, ann)
	setValue(t, d, "lie", lie)
	handOver(t, d, ann, liar)
	must.Succeed(t, ann.FetchAttachments(t.Context(), d.ID()))
	if err := liar.FetchAttachments(t.Context(), d.ID()); !errors.Is(err, node.ErrAttachmentUnavailable) || here(t, liar, lie.Root) {
		t.Errorf("the liar fetches the share: %v", err)
	}
}
