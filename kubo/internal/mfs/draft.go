package mfs

import (
	"context"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

const (
	// draftAgeMax bounds the changes that a crash loses, as Linux does for dirty pages.
	draftAgeMax = 30 * time.Second
	// draftSizeMax bounds the bytes that a draft's edits have read and allocated.
	draftSizeMax = 32 << 20
	// inodeSize is an upper estimate in bytes, with a name and a hold.
	inodeSize = 1 << 10
)

// A draft is the tree with the changes that are not flushed. Only its open folders are not stored. Its fields change
// under shared.mu, and all but users only in an edit's turn.
type draft struct {
	base     cid.Cid // the stored root that it began with
	root     *inode
	complete bool
	size     int // see draftSizeMax
	due      time.Time
	timer    *time.Timer

	users int      // running calls, and MFS itself until the flush
	holds []func() // protect base and the DAGs linked since, until the last user leaves
}

// current returns the present tree and the stored state. Their blocks stay until release is called.
func (f *FS) current(ctx context.Context, from block.Getter) (_ *tree, stored adapter.MFSRoot, release func(), _ error) {
	f.mu.Lock()
	d, seen := f.draft, draft{}
	if d != nil {
		d.users++
		seen = *d
	}
	f.mu.Unlock()
	stored, drop, err := f.snapshot(ctx)
	if err != nil {
		f.leave(d)
		return nil, stored, nil, err
	}
	t := &tree{dag: f.newDAG(from), root: &inode{link: codec.Link{Cid: rootOf(stored)}}, state: stored}
	t.state.Complete = stored.Complete || !stored.Cid.Defined()
	if d != nil {
		t.root, t.state.Complete = seen.root, seen.complete
		if stored.Cid != seen.base && stored.Cid.Defined() { // a restore took MFS for empty
			t.state.Restored = append(slices.Clip(stored.Restored), stored.Cid)
		}
	}
	return t, stored, func() { drop(); f.leave(d) }, nil
}

// postpone makes t the draft, and reports whether it has. If not, the caller must store t now. read is the number of
// bytes that the edit has read, and linked is the root of the DAG that it has added to the tree.
func (f *FS) postpone(t *tree, read int, linked cid.Cid) bool {
	d := f.draft
	if d == nil {
		if adapter.Of(f.node).DeferMFS(f.flush) != nil {
			return false
		}
		d = &draft{base: t.state.Cid, due: time.Now().Add(draftAgeMax), users: 1, holds: []func(){f.hold(t.state.Cid)}}
		d.timer = time.AfterFunc(draftAgeMax, func() { _ = f.flush(context.Background()) }) // the next edit reports a failure
	} else if d.size > draftSizeMax || time.Now().After(d.due) {
		return false
	}
	hold := f.hold(linked)
	f.mu.Lock()
	defer f.mu.Unlock()
	d.root, d.complete, d.holds = t.root, t.state.Complete, append(d.holds, hold)
	d.size += read + (t.inodes+1)*inodeSize
	f.draft = d
	return true
}

// flush stores the draft. After an error it is still there.
func (f *FS) flush(ctx context.Context) error {
	return f.Offline().Flushing(true).edit(ctx, func(context.Context, *tree) error { return nil })
}

// dropDraft is called in an edit's turn, when the stored root has replaced the draft.
func (f *FS) dropDraft() {
	if d := f.draft; d != nil {
		f.mu.Lock()
		f.draft = nil
		f.mu.Unlock()
		d.timer.Stop()
		f.leave(d)
	}
}

func (f *FS) leave(d *draft) {
	if d == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	d.users--
	if d.users == 0 {
		for _, release := range d.holds {
			release()
		}
	}
}
