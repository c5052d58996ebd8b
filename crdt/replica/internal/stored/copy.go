package stored

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/callback"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
)

// Operations that replay old commits work on a copy of the document, opened from disk, so that edits can go on
// meanwhile.

// OpenCopy loads a separate copy of the document from disk, which the caller owns.
func (d *Doc) OpenCopy(ctx context.Context) (*crdt.Doc, error) {
	if err := d.takeTurn(ctx); err != nil { // else a snapshot could be replaced while it is read
		return nil, fmt.Errorf("read document %s: %w", d.id, err)
	}
	defer d.turn.Unlock()
	s, err := d.compute(ctx)
	if err != nil {
		return nil, err
	}
	return s.Core, nil
}

// WithCopy calls f with a copy of the document.
func (d *Doc) WithCopy(ctx context.Context, f func(*crdt.Doc) error) error {
	core, err := d.OpenCopy(ctx)
	if err != nil {
		return err
	}
	return d.GuardCopy(func() error { return f(core) })
}

// GuardCopy calls f, which uses a copy of the document. A panic becomes an error, and leaves the document itself
// unchanged.
func (d *Doc) GuardCopy(f func() error) error {
	c, err := callback.Recover(f)
	if c != nil {
		return d.health.recordCopyPanic(c)
	}
	if err != nil && d.set.Alive() != nil {
		return store.ErrClosed // the store is closed too, which explains err
	}
	return err
}

// At returns a private, read-only copy of the document at a version: see [crdt.Doc.At].
func (d *Doc) At(ctx context.Context, heads ...commit.ID) (*crdt.Doc, error) {
	var past *crdt.Doc
	err := d.WithCopy(ctx, func(core *crdt.Doc) (err error) { past, err = d.ReadVersion(ctx, core, heads); return err })
	return past, err
}

// ReadVersion returns a version from a copy of the document or, if that lacks it, from a rescue.
func (d *Doc) ReadVersion(ctx context.Context, core *crdt.Doc, heads []commit.ID) (*crdt.Doc, error) {
	past, err := core.At(heads...)
	if !errors.Is(err, crdt.ErrMissing) {
		return past, err
	}
	if saved, err := d.rescued(ctx, heads); saved != nil || err != nil {
		return saved, err
	}
	return nil, err
}

// Archive returns the result of Export and archive.Read, without encoding it.
func (d *Doc) Archive(ctx context.Context) (*archive.Archive, error) {
	if err := d.Alive(); err != nil {
		return nil, err
	}
	a, blocks := &archive.Archive{Doc: d.id}, NewBlockCache(d.set.Store)
	return a, d.WithCopy(ctx, func(core *crdt.Doc) (err error) {
		if core.Len() == 0 {
			return store.ErrEmpty
		}
		if core.Compacted() {
			base, err := core.Origin()
			if err != nil {
				return err
			}
			a.Base = &base
		}

		for e, err := range core.Commits() {
			if err != nil {
				return err
			}
			b, err := blocks.Block(e.ID)
			if err := errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			a.Blocks = append(a.Blocks, b)
		}

		if a.Heads, err = core.Heads(); err != nil {
			return err
		}
		checkpoints, err := packer.Checkpoints(ctx, d.set.Store, d.id, core)
		a.Heads = append(a.Heads, checkpoints...)
		return err
	})
}
