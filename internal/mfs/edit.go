package mfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/ipfs/boxo/ipld/merkledag"
	ft "github.com/ipfs/boxo/ipld/unixfs"
	boxo "github.com/ipfs/boxo/mfs"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// editTriesMax bounds the tries of an edit. One is repeated when it lacked a block, or a restore changed the root.
	editTriesMax = 8
	// editReadMax bounds the bytes that one try reads: the folders on two paths, each up to 256 KiB unless it is sharded.
	editReadMax = 64 << 20
)

// tree is the folder during one try of an edit.
type tree struct {
	*boxo.Root
	dag   *dag
	state node.MFSRoot // becomes the next one, with the folder's CID
}

// A change is applied to a tree. It may be called several times, and must have no other effect.
type change func(context.Context, *tree) error

// edit applies a change and commits it.
func (f *FS) edit(ctx context.Context, c change) error {
	return f.node.Stage(func(to block.Putter) error { return f.editTo(ctx, to, c) })
}

// editTo is edit for a caller that has staged blocks already. A try in the edit's turn reads stored blocks only. If
// one is missing, a rehearsal outside the turn fetches all that the change reads.
func (f *FS) editTo(ctx context.Context, to block.Putter, c change) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	fetched := new(sync.Map)
	for range editTriesMax {
		err = f.commit(ctx, to, &limited{Getter: f.local(), known: fetched}, c)
		if errors.Is(err, block.ErrNotFound) {
			if err := f.rehearse(ctx, &limited{Getter: f.network(ctx), known: fetched}, c); err != nil {
				return err
			}
		} else if !errors.Is(err, node.ErrMFSChanged) {
			break
		}
	}
	return err
}

func (f *FS) commit(ctx context.Context, to block.Putter, from block.Getter, c change) error {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	old, release, err := f.snapshot(ctx)
	if err != nil {
		return err
	}
	defer release()
	d := newDAG(from)
	next, err := apply(ctx, d, old, c)
	if err != nil {
		return err
	}
	if next.Cid == ft.EmptyDirNode().Cid() {
		next.Cid, next.Complete = cid.Undef, false // so the last removal needs no free space
	}
	if err := f.store(ctx, to, d.takeBelow(next.Cid)); err != nil {
		return err
	}
	return f.node.SetMFSRoot(ctx, old, next)
}

func (f *FS) rehearse(ctx context.Context, from block.Getter, c change) error {
	state, release, err := f.snapshot(ctx)
	if err != nil {
		return err
	}
	defer release()
	_, err = apply(ctx, newDAG(from), state, c)
	return err
}

// apply returns the state after a change, whose new blocks are in d.
func apply(ctx context.Context, d *dag, state node.MFSRoot, c change) (_ node.MFSRoot, err error) {
	defer func() { err = cmp.Or(d.err(), ctx.Err(), err) }()
	defer contain(&err)
	t := &tree{dag: d, state: state}
	t.state.Complete = state.Complete || !state.Cid.Defined()
	if err := t.load(ctx, rootOf(state)); err != nil {
		return state, err
	}
	if err := c(ctx, t); err != nil {
		return state, err
	}
	nd, err := t.GetDirectory().GetNode()
	if err != nil {
		return state, err
	}
	t.state.Cid = nd.Cid()
	return t.state, nil
}

// load makes the folder c the tree's root.
func (t *tree) load(ctx context.Context, c cid.Cid) error {
	nd, err := t.dag.Get(ctx, c)
	if err != nil {
		return err
	}
	if !isFolder(nd) {
		return fmt.Errorf("%s is not a directory", c)
	}
	t.Root, err = boxo.NewRoot(ctx, t.dag, nd.(*merkledag.ProtoNode), nil, nil)
	return err
}

// rootOf returns the CID of the folder, also of an empty one.
func rootOf(state node.MFSRoot) cid.Cid {
	if state.Cid.Defined() {
		return state.Cid
	}
	return ft.EmptyDirNode().Cid()
}

// limited reads up to editReadMax, and keeps the blocks for the later tries of its edit.
type limited struct {
	block.Getter
	known *sync.Map // of block.Block, by CID

	mu   sync.Mutex // guards the following field
	read int
}

func (l *limited) Get(ctx context.Context, c cid.Cid) (b block.Block, err error) {
	if kept, ok := l.known.Load(c); ok {
		b = kept.(block.Block)
	} else if b, err = l.Getter.Get(ctx, c); err != nil {
		return b, err
	}
	l.known.Store(c, b)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.read += b.Size(); l.read > editReadMax {
		return block.Block{}, fmt.Errorf("the folders on the path exceed the limit of %d bytes", editReadMax)
	}
	return b, nil
}
