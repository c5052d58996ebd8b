package replica

import (
	"context"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// Workspace returns the workspace to which an opened document belongs, or nil. An index has none.
func (d *Doc) Workspace() *Workspace {
	return d.replica.exportWorkspace(d.place.Workspace())
}

// Shuns reports whether the document belongs to a workspace of which a device is no member. Such a device gets nothing
// of the document, even while [Doc.Devices] still lists it. Call Devices first.
func (d *Doc) Shuns(device commit.Author) bool {
	return d.place.Shuns(device)
}

// keepEntry precedes the wait for a keeper. Members find a document of a workspace only by its entry in the index, and
// the keeper accepts it for the index's sake.
func (d *Doc) keepEntry(ctx context.Context) error {
	err := d.stored.Touch(ctx)
	w := d.Workspace()
	if err != nil || w == nil {
		return err
	}
	w.inner.TendNow(ctx, d.place) // the keeper may be new
	return w.index.WaitKept(ctx)
}

// Sponsor returns the index of the workspace to which a document belongs, if the asker writes in that workspace.
func (v view[D]) Sponsor(doc commit.ID, first block.Block, asker commit.Author) (index commit.ID, ok bool) {
	w := v.r.spaces.Named(doc, first)
	if w == nil || w.Team().Role(asker) < commit.Write {
		return index, false
	}
	return w.Index().ID(), true
}

// Discarded reports whether the managers of the workspace to which a document belongs have told its keepers to drop it.
func (v view[D]) Discarded(doc commit.ID, first block.Block) bool {
	w := v.r.spaces.Named(doc, first)
	return w != nil && w.Team().Fate(doc).EndsKeeping()
}

// library implements spaces.Library.
type library struct{ r *Replica }

func (l library) Lookup(id commit.ID) *stored.Doc {
	if d := l.r.byID(id); d != nil {
		return &d.stored
	}
	return nil
}

func (l library) List() []*spaces.Doc {
	return convert(l.r.private.only(l.r.Docs()), func(d *privateDoc) *spaces.Doc { return d.place })
}

func (l library) Create(ctx context.Context, id commit.ID, h store.History) (*spaces.Doc, error) {
	d, _, err := l.r.ensure(ctx, id, "", h)
	if err != nil {
		return nil, err
	}
	return d.place, nil
}

func (l library) Obtain(ctx context.Context, id commit.ID, fill func(*spaces.Doc, bool) error) error {
	_, err := l.r.obtainPart(ctx, id, "", func(d *privateDoc, isNew bool) error { return fill(d.place, isNew) })
	return err
}

func (l library) Forget(ctx context.Context, docs ...*spaces.Doc) error {
	if err := l.r.alive(); err != nil {
		return err
	}
	var here []*Doc
	for _, doc := range docs {
		if d := l.r.byID(doc.ID()); d != nil {
			here = append(here, d)
		}
	}
	return l.r.forget(ctx, here...)
}

func (l library) OfferAgain(doc commit.ID, keeper commit.Author) { l.r.private.OfferAgain(doc, keeper) }
