package replica

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
)

// Import keeps what Export has written. All of it is checked, and of an archive that is not whole
// nothing is kept of a document that was not here. The document gets the name if it is new here,
// "" for none; if it is here already, under this name or with "", what it lacks is added to it.
// Errors are those of package archive, ErrName for the name of another document, and a *DamagedError for an
// archive at which the program fails: the document stays as it was.
func (r *Replica) Import(ctx context.Context, in io.Reader, name string) (*Doc, error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	var a *archive.Archive
	if err := sheltered(a, func() (err error) { a, err = archive.Read(in); return err }); err != nil {
		return nil, err
	}
	r.mu.Lock()
	d, named := r.docs[a.Doc], r.names[name]
	r.mu.Unlock()
	if named != nil && named != d {
		return nil, fmt.Errorf("import %s as %q: this is another document, %s: %w", a.Doc, HideTickets(name), named.id, ErrName)
	}
	if d != nil && name != "" && name != d.name {
		return nil, fmt.Errorf("import %s as %q: it is here as %q: %w", a.Doc, HideTickets(name), d.name, ErrName)
	}
	b := &candidate{shelf: newShelf(r.store)}
	b.shelf.keep(a.Blocks...)
	var heads []crdt.Head
	err := sheltered(a, func() (err error) {
		if b.core, err = a.Open(r.author, b.shelf); err != nil {
			return err
		}
		report, err := a.Import(b.core)
		if err != nil {
			return err
		}
		b.applied = report.Applied
		heads, err = b.core.Heads()
		return err
	})
	if err != nil {
		return nil, err
	}
	if a.Base != nil {
		b.base = *a.Base
		return r.importBase(ctx, d, name, b, a)
	}
	if d != nil {
		return d, d.add(ctx, a)
	}
	return r.keep(ctx, a.Doc, HideTickets(name), b.applied, heads)
}

// archiveRemedy is what to do about an archive that makes a document crash.
const archiveRemedy = "nothing was taken from the archive; a newer p2pnode may know better"

// sheltered calls f, which reads an archive, and tells by an error that it panics. a may be nil.
func sheltered(a *archive.Archive, f func() error) error {
	c, err := shelter(f)
	if c == nil {
		return err
	}
	e := &DamagedError{Cause: c, Remedy: archiveRemedy}
	if a != nil {
		e.Doc = a.Doc
	}
	return e
}

// importBase keeps an archive that begins with a base, which is proven. d is the document if it is here.
func (r *Replica) importBase(ctx context.Context, d *Doc, name string, b *candidate, a *archive.Archive) (_ *Doc, err error) {
	if d == nil {
		if d, err = r.keep(ctx, a.Doc, HideTickets(name), nil, nil); err != nil {
			return nil, err
		}
		defer func(d *Doc) {
			if err != nil {
				r.dismissUnbegun(ctx, d)
			}
		}(d)
	}
	has, err := d.Has(ctx, a.Base.At)
	if err != nil {
		return nil, err
	}
	if has {
		return d, d.add(ctx, a)
	}
	if err := d.adopt(ctx, b); err != nil {
		return nil, fmt.Errorf("import: %w", err)
	}
	d.announceSoon()
	return d, nil
}

// add adds an archive that is known to be whole and authentic to what is here.
func (d *Doc) add(ctx context.Context, a *archive.Archive) error {
	if err := d.enter(ctx); err != nil {
		return fmt.Errorf("import %s: %w", d.id, err)
	}
	defer d.turn.release()
	ctx = context.WithValue(ctx, blamed{}, peer.ID(""))
	c, err := d.step(ctx, func(c *change) error { return c.apply(a.Blocks, a.Heads) })
	if err != nil {
		return fmt.Errorf("import %s: %w", d.id, err)
	}
	if len(c.report.Rejected) > 0 {
		return fmt.Errorf("import %s: %w", d.id, errors.Join(archive.ErrIncomplete, c.report.Rejected[0].Err))
	}
	d.announceSoon()
	return nil
}
