package mfs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// editTriesMax bounds the tries of an edit. One is repeated when it lacked a block, or a restore changed the root.
	editTriesMax = 8
	// editReadMax bounds the bytes that one try reads: the folders on two paths, each up to 256 KiB unless it is sharded.
	editReadMax = 64 << 20
)

// A change is applied to a tree. It may be called several times, and must have no other effect.
type change func(context.Context, *tree) error

// edit applies a change and commits it.
func (f *FS) edit(ctx context.Context, c change) error {
	return adapter.Of(f.node).Stage(func(to block.Putter) error { return f.editTo(ctx, to, cid.Undef, c) })
}

// editTo is edit for a caller that has staged the DAG linked. A try in the edit's turn reads stored blocks only. If
// one is missing, a rehearsal outside the turn fetches all that the change reads.
func (f *FS) editTo(ctx context.Context, to block.Putter, linked cid.Cid, c change) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fetched := make(map[cid.Cid]block.Block)
	for range editTriesMax {
		err = f.inTurn(ctx, func() error { return f.commit(ctx, to, &limited{Getter: f.local(), known: fetched}, linked, c) })
		if errors.Is(err, block.ErrNotFound) {
			if err := f.rehearse(ctx, &limited{Getter: f.network(ctx), known: fetched}, c); err != nil {
				return err
			}
			f = f.Flushing(true) // a later flush might not find the fetched blocks stored
		} else if !errors.Is(err, adapter.ErrMFSChanged) {
			break
		}
	}
	return err
}

func (f *FS) inTurn(ctx context.Context, run func() error) error {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
		return run()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// commit is one try of an edit, and runs in the edit's turn. It applies c to the current tree, and then either keeps
// the result as the draft or stores it as the new root.
func (f *FS) commit(ctx context.Context, to block.Putter, from *limited, linked cid.Cid, c change) error {
	t, old, release, err := f.current(ctx, from)
	if err != nil {
		return err
	}
	defer release()

	f.recall(ctx, old.Cid, from.known)
	if err := c(ctx, t); err != nil {
		return err
	}

	// Nothing is stored if nothing has changed and no draft is pending, or if the change can wait in the draft.
	if t.inodes == 0 && f.draft == nil && len(t.state.Restored) == len(old.Restored) {
		return nil
	}
	if f.noFlush && !t.mustFlush && f.postpone(t, from.read, linked) {
		return nil
	}

	// The blocks are stored before the root that links them. An empty MFS is recorded as having no root.
	root, err := t.seal(ctx, t.root, make(map[*inode]codec.Link))
	if err != nil {
		return err
	}
	blocks := t.take(0)
	t.state.Cid = root.Cid
	if root.Cid == emptyFolder() {
		t.state.Cid, t.state.Complete = cid.Undef, false // so the last removal needs no free space
	} else if f.draft != nil {
		err = to.Put(ctx, blocks...) // it is too late to refuse a folder that equals a private one
	} else {
		err = f.store(ctx, to, blocks)
	}

	// SetMFSRoot fails with ErrMFSChanged if the stored state is no longer old, and editTo then tries again.
	if err == nil {
		err = adapter.Of(f.node).SetMFSRoot(ctx, old, t.state)
	}
	if err == nil {
		f.dropDraft()
		f.last = lastEdit{root.Cid, slices.MaxFunc(append(blocks, block.Block{}), func(a, b block.Block) int { return a.Size() - b.Size() })}
	}
	return err
}

// lastEdit is the root that the last edit stored, and its largest new block. The next edit probably replaces that
// block: reading it back would hash it again, and fill the store's cache with dead versions.
type lastEdit struct {
	root    cid.Cid
	largest block.Block
}

// recall adds the last edit's block to known, if the root still keeps it and it may still be read.
func (f *FS) recall(ctx context.Context, root cid.Cid, known map[cid.Cid]block.Block) {
	c := f.last.largest.Cid()
	if c.Defined() && root == f.last.root && f.node.CheckPath(unixfs.Path{Root: c}) == nil && adapter.Of(f.node).CheckPublic(ctx, c) == nil {
		known[c] = f.last.largest
	}
}

func (f *FS) rehearse(ctx context.Context, from block.Getter, c change) error {
	t, _, release, err := f.current(ctx, from)
	if err != nil {
		return err
	}
	defer release()
	if err = c(ctx, t); err == nil {
		_, err = t.seal(ctx, t.root, make(map[*inode]codec.Link))
	}
	return err
}

func emptyFolder() cid.Cid { return cid.MustParse("QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn") }

// rootOf returns the CID of the folder, also of an empty one.
func rootOf(state adapter.MFSRoot) cid.Cid {
	if state.Cid.Defined() {
		return state.Cid
	}
	return emptyFolder()
}

// limited reads up to editReadMax, and keeps the blocks for the later tries of its edit.
type limited struct {
	block.Getter
	known map[cid.Cid]block.Block
	read  int
}

func (l *limited) Get(ctx context.Context, c cid.Cid) (_ block.Block, err error) {
	b, ok := l.known[c]
	if !ok {
		if b, err = l.Getter.Get(ctx, c); err != nil {
			return b, err
		}
		l.known[c] = b
	}
	l.read += b.Size()
	if l.read > editReadMax {
		return block.Block{}, fmt.Errorf("the folders on the path exceed the limit of %d bytes", editReadMax)
	}
	return b, ctx.Err()
}
