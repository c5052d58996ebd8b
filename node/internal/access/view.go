package access

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
)

// A View is the store as one reader sees it: a block that the reader may not see is missing.
//
// Each method reads the label after the block, since a block gets its label before it is stored.
type View struct {
	blocks *Blocks
	reader Reader
}

// For returns the view of a reader that has proven nothing.
func (b *Blocks) For(reader Reader) View { return View{b, reader} }

// Reader returns the reader of the view.
func (v View) Reader() Reader { return v.reader }

// Hides reports whether a block is kept from the reader, be it stored or not.
func (v View) Hides(ctx context.Context, c cid.Cid) bool {
	if v.reader == Owner {
		return false
	}

	b := v.blocks
	status := b.SettledStatus(ctx, c)
	r := roots{public: status.Public, copy: status.Copy, ticket: b.tickets.ProvenRoot(c)}
	if status.Origin != Unlabelled || r.ticket { // the rest cannot matter otherwise, and costs a lookup each
		_, err := b.o.Known.Size(ctx, c)
		r.missing, r.written = err != nil, b.store.InGrace(c)
	}
	return !allows(status.Label, r, v.reader, 0)
}

// Secret reports whether the CID of a block is kept from peers without a ticket. It reads only indexes, and errs on the
// secret side until the labels have settled.
func (b *Blocks) Secret(c cid.Cid) bool {
	status := b.Status(c)
	return !allows(status.Label, roots{public: status.Public, ticket: b.tickets.ProvenRoot(c)}, Request, 0)
}

// Get returns a stored block. The path of a user's file reaches no Visitor.
func (v View) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := v.blocks.store.Get(ctx, c)
	_, namesPath := errors.AsType[*inplace.FileError](err)
	if v.Hides(ctx, c) || (namesPath && v.reader == Visitor) {
		return block.Block{}, &block.NotFoundError{Cid: c}
	}
	return b, err
}

// Size returns the size of a stored block.
func (v View) Size(ctx context.Context, c cid.Cid) (int, error) {
	size, err := v.blocks.store.Size(ctx, c)
	if v.Hides(ctx, c) {
		return 0, &block.NotFoundError{Cid: c}
	}
	return size, err
}

// Copy is Get without a hash: it appends the bytes to dst.
func (v View) Copy(ctx context.Context, dst []byte, c cid.Cid) (_ []byte, ok bool) {
	if v.blocks.o.Copy == nil {
		return nil, false
	}
	data, ok := v.blocks.o.Copy(dst, c)
	if !ok || v.Hides(ctx, c) {
		return nil, false
	}
	return data, true
}

// All yields the stored blocks whose CIDs the reader may learn.
func (v View) All(ctx context.Context) iter.Seq2[cid.Cid, error] {
	return func(yield func(cid.Cid, error) bool) {
		lists := v.lists(ctx)
		for c, err := range v.blocks.store.All(ctx) {
			if (err != nil || lists(c)) && !yield(c, err) {
				return
			}
		}
	}
}

// Listed returns a function that passes on to f the blocks that All would yield now, even if they are gone by then.
func (v View) Listed(ctx context.Context, f func(cid.Cid)) func(cid.Cid) {
	lists := v.lists(ctx)
	return func(c cid.Cid) {
		if lists(c) {
			f(c)
		}
	}
}

// lists returns the test of All. A listing would give away the blocks of legacy tickets, which any CID's holder may read.
func (v View) lists(ctx context.Context) func(cid.Cid) bool {
	if v.reader == Owner {
		return func(cid.Cid) bool { return true }
	}
	legacy := v.blocks.tickets.LegacyDAGs(ctx)
	return func(c cid.Cid) bool {
		status := v.blocks.SettledStatus(ctx, c)
		allowed := allows(status.Label, roots{public: status.Public, copy: status.Copy}, v.reader, 0)
		return allowed && !slices.ContainsFunc(legacy, func(d *dag.Set) bool { return d.Has(c) })
	}
}
