package replica

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// purgeTimeout is how long adding a document waits for the purge of a forgotten copy with the same ID.
const purgeTimeout = 30 * time.Second

var errPurging = errors.New("the document is still being deleted")

// Member is an author with a role in a document.
type Member struct {
	Author commit.Author
	Role   commit.Role
}

// CreatePublic creates a document of version 1, which is not encrypted: any peer that learns its ID reads it, even after
// a removal. See [Replica.CreatePrivate] for one that only members read. The name is local, and may be "". This replica's
// author is a manager, and members have their roles from the first commit.
func (r *Replica) CreatePublic(ctx context.Context, name string, members ...Member) (*Doc, error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	for _, m := range members {
		if m.Author == (commit.Author{}) || m.Role > commit.Manage {
			return nil, fmt.Errorf("create document: member %s with role %s: give an author's key, and Read, Write or Manage: %w", m.Author, m.Role, commit.ErrMalformed)
		}
	}
	b, head, err := crdt.Create(r.o.Key, genesis(members))
	if err != nil {
		return nil, err
	}
	d, _, err := r.ensure(ctx, head.ID, name, store.History{Blocks: []block.Block{b}, Heads: []crdt.Head{head}})
	return d, err
}

// genesis describes the first commit of a new document, with the current time and a random nonce.
func genesis(members []Member) crdt.Genesis {
	g := crdt.Genesis{Wall: uint64(time.Now().UnixMilli()), Members: make(map[commit.Author]commit.Role)}
	rand.Read(g.Nonce[:]) // it never fails
	for _, m := range members {
		g.Members[m.Author] = m.Role
	}
	return g
}

// ensure returns the document with this ID. If there is none, it creates one with the name and the
// history, atomically: on disk, then in memory.
func (r *Replica) ensure(ctx context.Context, id commit.ID, name string, h store.History) (d *Doc, created bool, err error) {
	err = retry.Do(ctx, purgeTimeout, func(err error) bool { return errors.Is(err, errPurging) }, func() (err error) {
		d, created, err = r.ensureOnce(ctx, id, name, h)
		return err
	})
	if err != nil {
		return nil, false, fmt.Errorf("add document %q: %w", HideTickets(name), err)
	}
	return d, created, nil
}

// ensureOnce is one attempt of ensure, which repeats it while the error is errPurging.
func (r *Replica) ensureOnce(ctx context.Context, id commit.ID, name string, h store.History) (d *Doc, created bool, err error) {
	if err := r.set.ListLock.Take(ctx); err != nil { // held across I/O, so that two documents cannot take one name
		return nil, false, err
	}
	defer r.set.ListLock.Unlock()
	on := r.shelf(h.Private)
	if d, err := r.findOrCheckVacancy(id, name, on); d != nil || err != nil {
		return d, false, err
	}
	if err := ctx.Err(); err != nil {
		return nil, false, err
	}
	ctx = context.WithoutCancel(ctx) // a cancelled write would have an unknown outcome
	if err := on.beforeCreate(); err != nil {
		return nil, false, err
	}
	if err := r.store.Create(ctx, id, name, h); err != nil {
		return nil, false, err
	}
	r.mu.Lock()
	d = r.add(id, name, on)
	if h.Arriving {
		d.place.NoteArriving()
	}
	r.mu.Unlock()
	d.version.noteChange()
	r.set.NoteChanged()
	return d, true, nil
}

// findOrCheckVacancy returns the document with this ID, or else checks that one can be added under the name.
func (r *Replica) findOrCheckVacancy(id commit.ID, name string, on shelf) (*Doc, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.alive(); err != nil {
		return nil, err
	}
	if d := r.docs[id]; d != nil {
		return d, nil
	}
	if err := stored.CheckName(name); err != nil {
		return nil, err
	}
	if other := r.names[name]; other != nil {
		return nil, fmt.Errorf("another document, %s, has that name: %w", other.id, ErrName)
	}
	if _, ok := r.purging[id]; ok {
		return nil, fmt.Errorf("%w: %w", errPurging, ErrName)
	}
	return nil, on.checkRoom()
}

// freeName returns a name that no other document has: this one, this one with a part of the ID, or none.
func (r *Replica) freeName(name string, id commit.ID) string {
	const idSuffixSize = 8 // characters
	text := id.String()
	for _, name := range []string{name, name + "-" + text[len(text)-idSuffixSize:]} {
		if _, err := r.findOrCheckVacancy(id, name, &r.private); !errors.Is(err, ErrName) {
			return name
		}
	}
	return ""
}

// obtain adds a private document if it is new, and calls fill to fetch its commits. A new document that stays empty, or
// turns out to be forged, is removed again.
func (r *Replica) obtain(ctx context.Context, id commit.ID, name string, fill func(d *privateDoc, isNew bool) error) (*privateDoc, error) {
	d, err := r.obtainPart(ctx, id, name, fill)
	if err != nil {
		return nil, err
	}
	return d, d.place.SetArrived(ctx)
}

// obtainPart is obtain for a caller that decides itself when a new document has arrived.
func (r *Replica) obtainPart(ctx context.Context, id commit.ID, name string, fill func(d *privateDoc, isNew bool) error) (*privateDoc, error) {
	if err := r.dropPlaceholder(ctx, id); err != nil {
		return nil, err
	}
	d, created, err := r.ensure(ctx, id, name, store.History{Private: true, Arriving: true})
	if err != nil {
		return nil, err
	}
	p, ok := d.asPrivate()
	if !ok { // another call has added it meanwhile
		return nil, fmt.Errorf("document %s is not private: %w", id, crdt.ErrVersion)
	}

	err = fill(p, created)
	switch {
	case err == nil:
		return p, nil
	case !created:
	case errors.Is(err, spaces.ErrStaleBase), errors.Is(err, spaces.ErrForeign), errors.Is(err, ErrInWorkspace), errors.Is(err, crdt.ErrVersion):
		err = errors.Join(err, r.forget(ctx, d))
	default:
		r.forgetIfEmpty(ctx, d)
		if !d.stored.Forgotten() {
			err = fmt.Errorf("%w; the local copy may be incomplete: try again", err)
		}
	}
	return nil, err
}

// dropPlaceholder forgets the empty document of version 1 that Replica.Open adds for an unknown ID, so that a private
// document can take its place.
func (r *Replica) dropPlaceholder(ctx context.Context, id commit.ID) error {
	d := r.byID(id)
	if d == nil || d.Private() {
		return nil
	}
	if n, err := d.Len(ctx); err != nil || n > 0 {
		return cmp.Or(err, fmt.Errorf("document %s is not private: %w", id, crdt.ErrVersion))
	}
	return r.forget(ctx, d)
}
