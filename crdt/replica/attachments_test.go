package replica_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

func someBlob(n int) commit.Blob {
	root, _ := cid.V1Builder{Codec: cid.Raw, MhType: multihash.SHA2_256}.Sum(fmt.Append(nil, n))
	return commit.Blob{Root: root}
}

// wantRoots checks what a document lists, through the replica and through its store alone.
func (p *person) wantRoots(d *replica.Doc, when string, want ...cid.Cid) {
	p.l.t.Helper()
	got, err := d.Attachments(p.l.ctx)
	stored, storedErr := replica.StoredAttachments(p.l.ctx, p.store)
	lacks := slices.ContainsFunc(want, func(c cid.Cid) bool { return !slices.Contains(got, c) })
	if err != nil || storedErr != nil || len(got) != len(want) || lacks || !slices.Equal(got, stored[d.ID()]) {
		p.l.t.Errorf("%s: %d roots (%v), %d in the store (%v), want %d", when, len(got), err, len(stored[d.ID()]), storedErr, len(want))
	}
}

func TestAttachmentsAreListedUntilAHorizon(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, stranger := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		var last replica.AttachmentChange
		ann.OnAttachments(func(c replica.AttachmentChange) { last = c })
		a, kept := ann.found(), someBlob(0)
		edit(l.t, a, set("kept", kept))
		if !slices.Equal(last.Roots, []cid.Cid{kept.Root}) {
			l.t.Errorf("after an edit: %+v", last)
		}
		all, many := []cid.Cid{kept.Root}, []any{}
		for i := 1; i <= 1500; i++ { // more than one batch
			all, many = append(all, someBlob(i).Root), append(many, someBlob(i))
		}
		edit(l.t, a, func(tx *crdt.Tx) { tx.List("many").Insert(0, many...) })
		edit(l.t, a, func(tx *crdt.Tx) { tx.Remove("many") })
		ann.wantRoots(a, "after their removal", all...)
		fillPrivate(l.t, a)
		l.compactAll(a)
		if ann.wantRoots(a, "after a compaction", kept.Root); !last.Replace || len(last.Roots) != 1 {
			l.t.Errorf("after a compaction: replace %t, %d roots", last.Replace, len(last.Roots))
		}
		stranger.wantRoots(stranger.copyOf(a), "from a base, without a key", kept.Root)

		edit(l.t, a, set("new", someBlob(1)))
		for _, root := range all[:2] {
			if err := ann.store.Delete(l.ctx, ds.NewKey(fmt.Sprintf("/crdt/attachments/%s/%s", a.ID(), root))); err != nil {
				l.t.Fatal(err)
			}
			ann.wantRoots(a, "after the index has lost a key", all[:2]...)
		}
		if err := ann.Forget(l.ctx, a.ID().String()); err != nil || !last.Forgotten {
			l.t.Errorf("forget: %+v, %v", last, err)
		}
		if stored, err := replica.StoredAttachments(l.ctx, ann.store); len(stored) > 0 || err != nil {
			l.t.Errorf("after Forget: %v, %v", stored, err)
		}
	})
}
