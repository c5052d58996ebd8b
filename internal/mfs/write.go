package mfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	chunker "github.com/ipfs/boxo/chunker"
	"github.com/ipfs/boxo/ipld/merkledag"
	ft "github.com/ipfs/boxo/ipld/unixfs"
	"github.com/ipfs/boxo/ipld/unixfs/mod"
	boxo "github.com/ipfs/boxo/mfs"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
)

const (
	// pieceSize is how much boxo gets at a time. Above 2 MiB the pieces decide where it cuts leaves, and so the CID;
	// Kubo reads a local file in pieces of this size.
	pieceSize = 32 << 10
	// batchSize is how many bytes a write collects before it stores them, since the store syncs for each batch.
	batchSize = 8 << 20
	// gapMax bounds how far beyond a file's end a write may begin. boxo hashes the zeros between, and cannot be stopped.
	gapMax = 1 << 30
)

// WriteOptions configure Write.
type WriteOptions struct {
	Offset    int64
	Create    bool        // makes a missing file
	Parents   bool        // makes the missing folders above it
	Truncate  bool        // empties the file first
	RawLeaves *bool       // nil: only for CIDv1
	Format    cid.Builder // of a new file and new folders; nil: that of the root
}

// Write writes the content of r into a file. Writes to one path take turns. If another call changes that entry
// meanwhile, Write fails.
func (f *FS) Write(ctx context.Context, p string, r io.Reader, o WriteOptions) error {
	p, err := clean(p)
	if err != nil {
		return err
	}
	if o.Offset < 0 {
		return errors.New("cannot have negative write offset")
	}
	unlock, err := f.lockPath(ctx, p)
	if err != nil {
		return err
	}
	defer unlock()
	return f.view(ctx, func(ctx context.Context, d *dag, root cid.Cid) error {
		old, before, err := openForWrite(ctx, d, root, p, o)
		if err != nil {
			return err
		}
		return f.node.Stage(func(to block.Putter) error {
			written, err := f.modify(ctx, d, to, old, r, o)
			if err != nil {
				return err
			}
			if err := f.store(ctx, to, d.takeBelow(written.Cid())); err != nil {
				return err
			}
			err = f.editTo(ctx, to, func(_ context.Context, t *tree) error { return t.replace(p, before, written, o) })
			if err == nil {
				f.advertise(ctx, written.Cid())
			}
			return err
		})
	})
}

// openForWrite returns the node that a write starts from, and the CID at its path, which is undefined for a new file.
func openForWrite(ctx context.Context, d *dag, root cid.Cid, p string, o WriteOptions) (ipld.Node, cid.Cid, error) {
	nd, err := lookup(ctx, d, root, p)
	if err == nil {
		return nd, nd.Cid(), checkFile(nd, p)
	}
	if !errors.Is(err, fs.ErrNotExist) || !o.Create {
		return nil, cid.Undef, err
	}
	if _, err := lookup(ctx, d, root, path.Dir(p)); err != nil && !o.Parents {
		return nil, cid.Undef, err
	}
	fresh := merkledag.NodeWithData(ft.FilePBData(nil, 0))
	if o.Format == nil {
		o.Format = root.Prefix()
	}
	return fresh, cid.Undef, fresh.SetCidBuilder(o.Format)
}

// modify returns the root of the changed file. Its last blocks are still in d.
func (f *FS) modify(ctx context.Context, d *dag, to block.Putter, old ipld.Node, r io.Reader, o WriteOptions) (ipld.Node, error) {
	m, err := mod.NewDagModifier(ctx, old, d, chunker.DefaultSplitter)
	if err != nil {
		return nil, err
	}
	if o.RawLeaves != nil {
		m.RawLeaves = *o.RawLeaves
	}
	if o.Truncate {
		if err := m.Truncate(0); err != nil {
			return nil, err
		}
	}
	if size, err := m.Size(); err != nil || o.Offset-max(size, 0) > gapMax {
		return nil, cmp.Or(err, fmt.Errorf("offset %d is more than %d bytes beyond the end of the file", o.Offset, gapMax))
	}
	if _, err := m.Seek(o.Offset, io.SeekStart); err != nil {
		return nil, err
	}
	piece := make([]byte, pieceSize)
	for {
		n, err := fill(r, piece)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		if n == 0 {
			break
		}
		if _, err := m.Write(piece[:n]); err != nil {
			return nil, err
		}
		if err := f.store(ctx, to, d.take(batchSize)); err != nil {
			return nil, err
		}
	}
	nd, err := m.GetNode()
	if err = cmp.Or(d.err(), err); err != nil {
		return nil, err
	}
	return nd, d.Add(ctx, nd)
}

// fill reads until p is full or r ends. Unlike io.ReadFull it tells the end from an upload that was cut off.
func fill(r io.Reader, p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = r.Read(p[n:])
		n += more
	}
	if err == io.EOF {
		err = nil
	}
	return n, err
}

// replace puts a written file at its path, unless that no longer holds what the write started from.
func (t *tree) replace(p string, before cid.Cid, written ipld.Node, o WriteOptions) error {
	now := cid.Undef
	entry, err := boxo.Lookup(t.Root, p)
	if err == nil {
		var nd ipld.Node
		if nd, err = entry.GetNode(); err == nil {
			now = nd.Cid()
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if now != before {
		return fmt.Errorf("write %s: another call changed the file meanwhile; nothing was written, so repeat the write", p)
	}
	if o.Parents {
		if err := t.mkdir(path.Dir(p), true, o.Format); err != nil {
			return err
		}
	}
	return t.put(p, written, true)
}
