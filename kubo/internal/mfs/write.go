package mfs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"time"

	chunker "github.com/ipfs/boxo/chunker"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

const (
	// pieceSize is how much is written at a time. The pieces decide where leaves are cut, and so the CID; Kubo writes a
	// local file in pieces of this size.
	pieceSize = 2<<20 + 32<<10
	// gapLeafSize is the size of the leaves of zeros before a write beyond the end, as in Kubo.
	gapLeafSize = 4096
	// batchSize is how many bytes a write collects before it stores them, since the store syncs for each batch.
	batchSize = 8 << 20
	// gapMax bounds how far beyond a file's end a write may begin. The zeros between are all hashed.
	gapMax = 1 << 30
)

// WriteOptions configure Write.
type WriteOptions struct {
	Offset    int64
	Create    bool        // makes a missing file
	Parents   bool        // makes the missing folders above it
	Truncate  bool        // empties the file first
	RawLeaves *bool       // nil: only for CIDv1
	Format    *cid.Prefix // of a new file and new folders; nil: that of the root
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

	// Reading r may take long, so the new file is built and stored outside the edit's turn. Only the last step, which
	// puts it at its path, holds up other edits.
	return f.view(ctx, func(ctx context.Context, t *tree) error {
		old, before, err := t.openForWrite(ctx, p, o)
		if err != nil {
			return err
		}
		return adapter.Of(f.node).Stage(func(to block.Putter) error {
			written, err := f.modify(ctx, t.dag, to, old, r, o)
			if err != nil {
				return err
			}
			if err := f.store(ctx, to, t.takeBelow(written.Cid)); err != nil {
				return err
			}

			err = f.editTo(ctx, to, written.Cid, func(ctx context.Context, t *tree) error { return t.replace(ctx, p, before, written, o) })
			if err == nil {
				f.advertise(ctx, written.Cid)
			}
			return err
		})
	})
}

// openForWrite returns the node that a write starts from, and the CID at its path, which is undefined for a new file.
func (t *tree) openForWrite(ctx context.Context, p string, o WriteOptions) (part, cid.Cid, error) {
	entry, err := t.lookup(ctx, p)
	if err == nil {
		file, err := t.open(ctx, entry)
		if err == nil && !file.part.isFile() {
			err = fmt.Errorf("%s was not a file", p)
		}
		return file.part, entry.link.Cid, err
	}
	if !isAbsent(err) || !o.Create {
		return part{}, cid.Undef, err
	}
	if _, err := t.lookup(ctx, path.Dir(p)); err != nil && !o.Parents {
		return part{}, cid.Undef, err
	}
	return part{codec.Node{Type: codec.TypeFile}, t.format(o.Format)}, cid.Undef, nil
}

// modify returns the root of the changed file. Its last blocks are still in d.
func (f *FS) modify(ctx context.Context, d *dag, to block.Putter, file part, r io.Reader, o WriteOptions) (codec.Link, error) {
	e := editor{dag: d, format: file.format, rawLeaves: *cmp.Or(o.RawLeaves, new(file.format.Version > 0))}
	file, err := e.adopt(file)
	if err == nil && o.Truncate {
		file, err = e.truncate(ctx, file, 0)
	}

	// A write beyond the end first fills the gap with zeros.
	if gap := o.Offset - int64(file.Size); err == nil && gap > gapMax {
		err = fmt.Errorf("offset %d is more than %d bytes beyond the end of the file", o.Offset, gapMax)
	} else if err == nil && gap > 0 {
		file, err = e.extend(ctx, file, chunker.NewSizeSplitter(io.LimitReader(zeros{}, gap), gapLeafSize))
	}

	// Each piece overwrites the bytes that the file has at its offset, and its rest is appended. A short piece is the
	// last.
	var piece bytes.Buffer
	offset := uint64(o.Offset)
	for n := int64(pieceSize); err == nil && n == pieceSize; offset += uint64(n) {
		n, err = piece.ReadFrom(io.LimitReader(r, pieceSize))
		if err = cmp.Or(err, ctx.Err()); err == nil {
			file, err = e.overwrite(ctx, file, offset, piece.Next(int(min(uint64(n), file.Size-offset))), 0)
		}
		if err == nil && piece.Len() > 0 {
			file, err = e.extend(ctx, file, chunker.NewSizeSplitter(&piece, min(int64(piece.Len()), chunker.DefaultBlockSize)))
		}
		if err == nil {
			err = f.store(ctx, to, d.take(batchSize))
		}
	}
	if err != nil {
		return codec.Link{}, err
	}

	// Only a file that records a time gets a new one, and only if it was truncated or written to.
	if !file.ModTime.IsZero() && (o.Truncate || offset > uint64(o.Offset)) {
		file.ModTime = time.Now()
	}
	return e.finish(file)
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// replace puts a written file at its path, unless that no longer holds what the write started from.
func (t *tree) replace(ctx context.Context, p string, before cid.Cid, written codec.Link, o WriteOptions) error {
	now := cid.Undef
	if entry, err := t.lookup(ctx, p); err == nil {
		now = entry.link.Cid
	} else if !isAbsent(err) {
		return err
	}
	if now != before {
		return fmt.Errorf("write %s: another call changed the file meanwhile; nothing was written, so repeat the write", p)
	}
	if o.Parents {
		if err := t.mkdir(ctx, path.Dir(p), true, o.Format); err != nil {
			return err
		}
	}
	return t.put(ctx, p, &inode{link: written}, true)
}
