package linked

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// Invite enters this device in its index, which it creates if necessary, and calls issue to make a ticket for that
// index.
func (l *Device) Invite(ctx context.Context, name string, issue func(index Doc) error) error {
	return l.withIndex(ctx, func(x *index) (err error) {
		if x == nil {
			if x, err = l.createIndex(ctx); err != nil {
				return err
			}
		}
		if err := x.enrol(ctx, name); err != nil {
			return err
		}
		return issue(x.doc)
	})
}

// createIndex starts the index of a person's first device.
func (l *Device) createIndex(ctx context.Context) (*index, error) {
	person := commit.NewCard(l.o.Key, l.Person()).Person
	d, err := l.newIndex(ctx, func(g crdt.PrivateGenesis) ([]block.Block, crdt.Head, error) {
		b, head, err := crdt.CreatePrivate(l.o.Key, g)
		return []block.Block{b}, head, err
	})
	if err != nil {
		return nil, err
	}
	if _, err := d.Update(ctx, func(tx *crdt.Tx) error { tx.Set(keyPerson, person.String()); return nil }); err != nil {
		return nil, err
	}
	if err := l.adopt(ctx, d.ID(), person); err != nil {
		return nil, err
	}
	return l.readIndex(ctx, d)
}

// newIndex stores the commits that write makes as a hidden document. Its recovery key is discarded: an index that has
// lost its owner is replaced.
func (l *Device) newIndex(ctx context.Context, write func(crdt.PrivateGenesis) ([]block.Block, crdt.Head, error)) (Doc, error) {
	_, recovery, _ := ed25519.GenerateKey(nil) // it never fails
	blocks, head, err := write(crdt.PrivateGenesis{
		Wall: uint64(time.Now().UnixMilli()), Person: l.Person(), Recovery: commit.NewCard(recovery, commit.Person{}),
	})
	if err != nil {
		return nil, err
	}
	id, _ := commit.IDOf(blocks[0].Cid())
	if err := l.hide(ctx, id); err != nil {
		return nil, err
	}
	d, _, err := l.o.Docs.Ensure(ctx, id, store.History{Private: true, Blocks: blocks, Heads: []crdt.Head{head}})
	return d, err
}

// Join links this device to another device's person. redeem must fetch that device's index, whose ID is id.
func (l *Device) Join(ctx context.Context, id commit.ID, name string, redeem func() (Doc, error)) error {
	return l.withIndex(ctx, func(old *index) error {
		if l.o.Docs.Find(id) != nil && !l.IsIndex(id) {
			return fmt.Errorf("%w that links devices: it names an ordinary document", ticket.ErrTicket)
		}
		if old != nil && old.doc.ID() != id && len(old.linked()) > 1 {
			return fmt.Errorf("%w to other devices; unlink it first: p2pnode device unlink %s", ErrLinked, l.self)
		}
		if err := l.hide(ctx, id); err != nil {
			return err
		}
		d, err := redeem()
		if err != nil {
			return err
		}
		x, err := l.readIndex(ctx, d)
		if err != nil {
			return err
		}
		if x.person == (commit.Person{}) {
			return fmt.Errorf("%w that links devices: its document names no person", ticket.ErrTicket)
		}
		if err := x.enrol(ctx, name); err != nil {
			return err
		}
		return l.adopt(ctx, id, x.person)
	})
}

// Served reports whether an index says that another device has given this one its documents.
func (l *Device) Served(ctx context.Context, index Doc) (served bool) {
	err := index.Read(ctx, func(core *crdt.Doc, _ store.Tip) { _, served = core.Get(keyDevices, l.self.String(), keyServed) })
	return err == nil && served
}

// Each calls f for the person's devices, this one included, in the order of their keys.
func (l *Device) Each(ctx context.Context, f func(device commit.Author, name string)) error {
	x, err := l.index(ctx)
	switch {
	case err != nil:
		return err
	case x == nil:
		f(l.self, "")
	default:
		for _, m := range x.linked() {
			f(m.Card.Device, x.content.at(keyDevices, m.Card.Device.String()).text(keyName))
		}
	}
	return nil
}

// Members returns the devices with a role in the index, which an unlinked one may still have.
func (l *Device) Members(ctx context.Context) (roster.List, error) {
	x, err := l.index(ctx)
	if err != nil || x == nil {
		return nil, err
	}
	return x.members, nil
}

// Unlink ends the link with a device. Unless that is this one, remove then takes it out of the documents; stray matches
// the members that the device has added in the person's name without linking them.
func (l *Device) Unlink(ctx context.Context, device commit.Author, remove func(stray func(crdt.Device) bool) error) error {
	return l.withIndex(ctx, func(x *index) error {
		if err := x.checkUnlink(device); err != nil {
			return err
		}
		if device == l.self {
			return l.leaveLink(ctx)
		}
		if err := x.expel(ctx, device); err != nil {
			return err
		}
		return remove(func(m crdt.Device) bool {
			return m.By == device && m.Card.Person == x.person && !x.members.Has(m.Card.Device)
		})
	})
}

// CheckUnlink returns the error of Unlink for a device that was never linked.
func (l *Device) CheckUnlink(ctx context.Context, device commit.Author) error {
	return l.withIndex(ctx, func(x *index) error { return x.checkUnlink(device) })
}

// checkUnlink implements CheckUnlink. x may be nil.
func (x *index) checkUnlink(device commit.Author) error {
	if x == nil || (!x.members.Has(device) && !x.isUnlinked(device)) {
		return fmt.Errorf("it is not linked: %w", crdt.ErrMember)
	}
	return nil
}

// expel takes a device out of the index. If its role there is as high as this device's, the others move to a new one.
func (x *index) expel(ctx context.Context, device commit.Author) error {
	if !x.members.Has(device) {
		return nil
	}

	l, d := x.device, x.doc
	if err := x.write(ctx, []entry{{[]string{keyUnlinked, device.String()}, true}}); err != nil {
		return err
	}
	if err := d.Expel(ctx, device); !errors.Is(err, crdt.ErrRole) {
		return err
	}

	// This device cannot remove its equal, so it forks the index with all the other devices as members.
	core, err := d.Copy(ctx)
	if err != nil {
		return err
	}
	next, err := l.newIndex(ctx, func(g crdt.PrivateGenesis) ([]block.Block, crdt.Head, error) {
		for _, m := range x.linked() {
			if m.Card.Device != device && m.Card.Device != l.self {
				g.Members = append(g.Members, commit.Grant{Card: m.Card, Role: commit.Manage})
			}
		}
		return core.ForkPrivate(l.o.Key, g)
	})
	if err != nil {
		return err
	}

	// The old index points the others to the new one, which must not inherit such a pointer.
	if _, err := next.Update(ctx, func(tx *crdt.Tx) error { tx.Remove(keyNext); return nil }); err != nil {
		return err
	}
	if _, err := d.Update(ctx, func(tx *crdt.Tx) error { tx.Set(keyNext, next.ID().String()); return nil }); err != nil {
		return err
	}
	return l.adopt(ctx, next.ID(), x.person)
}

// leaveLink ends this device's link. It takes a new person, since the old one may be named after its key and stays
// with the other devices.
func (l *Device) leaveLink(ctx context.Context) error {
	link := l.get()
	link.Index = commit.ID{}
	rand.Read(link.Person[:]) // it never fails
	err := l.putLink(ctx, l.self, link)
	for _, id := range link.Hidden {
		if err == nil {
			err = l.forgetID(ctx, id)
		}
	}
	return err
}

// UnlinkCreator unlinks a document's creator if the verified revocation a, made by the key by, is a recovery that
// replaces the creator.
func (l *Device) UnlinkCreator(ctx context.Context, d Doc, by commit.Author, a *commit.Amendment) error {
	var lost commit.Author
	err := d.Read(ctx, func(core *crdt.Doc, _ store.Tip) {
		first, genesis := roster.AmendmentOf(core.Amendments()[0])
		named := func(g commit.Grant) bool { return g.Card.Device == first.Author && a.Revocation.Names(g.Card) }
		if core.Role(by) == commit.Recovery && slices.ContainsFunc(genesis.Grants, named) && !slices.ContainsFunc(a.Grants, named) {
			lost = first.Author
		}
	})
	if err != nil || lost == l.self {
		return err
	}
	return l.withIndex(ctx, func(x *index) error {
		if x == nil || !x.linked().Has(lost) {
			return nil
		}
		l.o.Logger.Warn("a recovery has replaced a linked device, which gets no further documents", "doc", d.ID(), "device", lost)
		return x.write(ctx, []entry{{[]string{keyUnlinked, lost.String()}, true}})
	})
}

// Restore copies the links in another store, unless this one has a link for that key. restore copies each index.
func (l *Device) Restore(ctx context.Context, from *store.Store, restore func(index commit.ID) error) error {
	return l.inTurn(ctx, func() error {
		theirs, err := from.Links(ctx)
		if err != nil {
			return err
		}
		ours, err := l.o.Store.Links(ctx)
		if err != nil {
			return err
		}
		maps.Copy(theirs, ours)
		for device, link := range theirs {
			if err := l.putLink(ctx, device, link); err != nil {
				return err
			}
			for _, id := range link.Hidden {
				if err := restore(id); err != nil && !errors.Is(err, store.ErrEmpty) {
					return err
				}
			}
		}
		return nil
	})
}
