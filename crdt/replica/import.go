package replica

import (
	"context"
	"fmt"
	"io"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/callback"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/candidate"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
)

// Import adds an archive written by Export. A new document gets the name, which may be "". If
// the document exists and name is its name or "", it gains the commits it lacks, whichever side
// has compacted; commits that a horizon excludes are skipped, as they are from peers.
//
// The whole archive is verified first, and after an error nothing has changed. Errors are those
// of package archive, [ErrName] for another document's name, and a *[DamagedError] if applying
// the archive panics. A blocked Read is abandoned when ctx ends or the replica is closed.
func (r *Replica) Import(ctx context.Context, in io.Reader, name string) (_ *Doc, err error) {
	ctx, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer admitted.End(&err)
	a, err := readArchive(ctx, in)
	if err != nil {
		return nil, err
	}
	d, b, created, err := r.addArchive(ctx, a, HideTickets(name), false, nil)
	if err != nil || created {
		return d, err
	}
	if name != "" && name != d.name {
		if other, _, _ := r.find(name); other != nil && other != d { // no error matters beside ErrName
			return nil, fmt.Errorf("import %s as %q: the name belongs to another document, %s: %w", a.Doc, HideTickets(name), other.id, ErrName)
		}
		return nil, fmt.Errorf("import %s as %q: the document already exists as %q: %w", a.Doc, HideTickets(name), d.name, ErrName)
	}
	if _, err := candidate.Absorb(stored.BlameArchive(ctx), &d.stored, "", b); err != nil {
		return nil, fmt.Errorf("import %s: nothing was changed: %w", d.id, err)
	}
	d.syncer.AnnounceSoon()
	return d, nil
}

// ensureArchive is addArchive for a backup, whose new documents are unconfirmed.
func (r *Replica) ensureArchive(ctx context.Context, a *archive.Archive, name string, arriving bool) (*Doc, *candidate.Candidate, bool, error) {
	return r.addArchive(ctx, a, name, arriving, r.noteRestored)
}

// addArchive verifies an archive, and adds its document if that is new. Otherwise the caller must pass the candidate
// to absorb. An arriving document is only the first part of its history. beforePrivate may be nil.
func (r *Replica) addArchive(ctx context.Context, a *archive.Archive, name string, arriving bool,
	beforePrivate func(context.Context, *crdt.Doc) error) (d *Doc, b *candidate.Candidate, created bool, err error) {
	if err := guardArchive(a, func() (err error) { b, err = candidate.FromArchive(r.set, a); return err }); err != nil {
		return nil, nil, false, err
	}
	h, err := b.History()
	if err == nil && h.Private {
		err = r.dropPlaceholder(ctx, a.Doc)
	}
	if err == nil && h.Private && beforePrivate != nil {
		err = beforePrivate(ctx, b.Core)
	}
	if err != nil {
		return nil, nil, false, err
	}
	h.Arriving = arriving
	d, created, err = r.ensure(ctx, a.Doc, name, h)
	if created {
		err = candidate.SaveCheckpoints(context.WithoutCancel(ctx), &d.stored, b)
	}
	return d, b, created, err
}

func readArchive(ctx context.Context, in io.Reader) (a *archive.Archive, err error) {
	if in == nil {
		return nil, fmt.Errorf("import: %w", ctxio.ErrNilReader)
	}
	err = guardArchive(nil, func() (err error) { a, err = archive.Read(ctxio.Reader(ctx, in)); return err })
	if ctx.Err() != nil {
		return nil, fmt.Errorf("import: nothing was changed: %w", ctx.Err()) // the archive is not at fault
	}
	return a, err
}

// guardArchive calls f, which reads an archive, and turns a panic into a DamagedError. a may be nil.
func guardArchive(a *archive.Archive, f func() error) error {
	c, err := callback.Recover(f)
	if c == nil {
		return err
	}
	e := &DamagedError{Cause: c, Remedy: stored.ArchiveRemedy}
	if a != nil {
		e.Doc = a.Doc
	}
	return e
}
