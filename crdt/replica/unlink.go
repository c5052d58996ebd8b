package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// Unlinked is the outcome of [Replica.Unlink].
type Unlinked struct {
	// Removed lists the documents from which the device was removed.
	Removed []*Doc
	// Remains lists the documents that still have the device, or another that it has added in the person's name, since
	// only a higher role can remove one. A linked device with such a role does so when it hears of the unlinking.
	// Otherwise a manager or the recovery key must.
	Remains []*Doc
	// Missing is as in [Removal], for all documents.
	Missing []commit.Blob
}

// Unlink ends the link with one of the person's devices, such as a lost one. It gets no further documents, and is
// removed from those in which this device has a higher role. Any device can unlink any other; calling Unlink again
// repeats the removals.
//
// With its own key, this device leaves the others and takes a new person. It keeps its documents and roles until
// another device unlinks it too.
func (r *Replica) Unlink(ctx context.Context, device commit.Author) (result Unlinked, err error) {
	err = r.withLinks(ctx, func(ctx context.Context) error {
		x, err := r.index(ctx)
		switch {
		case err != nil:
			return err
		case x == nil || !x.members.Has(device) && !x.isUnlinked(device):
			return fmt.Errorf("it is not linked: %w", crdt.ErrMember)
		case device == r.author:
			return r.leaveLink(ctx)
		}
		if err := x.expel(ctx, device); err != nil {
			return err
		}
		result, err = x.removeEverywhere(ctx, device)
		return err
	})
	if err != nil {
		return result, fmt.Errorf("unlink device %s: %w", device, err)
	}
	return result, nil
}

// expel takes a device out of the index. If its role there is as high as this device's, the others move to a new one.
func (x *index) expel(ctx context.Context, device commit.Author) error {
	if !x.members.Has(device) {
		return nil
	}
	r, d := x.doc.replica, x.doc
	if err := x.write(ctx, []entry{{[]string{keyUnlinked, device.String()}, true}}); err != nil {
		return err
	}
	if _, err := d.Remove(ctx, device, RemoveOptions{Device: true}); !errors.Is(err, crdt.ErrRole) {
		return err
	}
	core, err := d.copy(ctx)
	if err != nil {
		return err
	}
	next, err := r.newIndex(ctx, func(g crdt.PrivateGenesis) ([]block.Block, crdt.Head, error) {
		for _, m := range x.linked() {
			if m.Card.Device != device && m.Card.Device != r.author {
				g.Members = append(g.Members, commit.Grant{Card: m.Card, Role: commit.Manage})
			}
		}
		return core.ForkPrivate(r.o.Key, g)
	})
	if err != nil {
		return err
	}
	if _, err := next.Update(ctx, func(tx *crdt.Tx) error { tx.Remove(keyNext); return nil }); err != nil {
		return err
	}
	if _, err := d.Update(ctx, func(tx *crdt.Tx) error { tx.Set(keyNext, next.id.String()); return nil }); err != nil {
		return err
	}
	return r.adopt(ctx, next.id, x.person)
}

// removeEverywhere removes a device from all documents in which this one has a higher role.
func (x *index) removeEverywhere(ctx context.Context, device commit.Author) (result Unlinked, err error) {
	r := x.doc.replica
	syncing, cancel := context.WithTimeout(ctx, syncFirstTime) // for all documents together
	defer cancel()
	docs := slices.DeleteFunc(r.Docs(), func(d *Doc) bool { return !d.private })
	for _, d := range docs {
		if circle, _ := d.readCircle(ctx); circle.Has(device) { // the next loop meets the same error
			d.syncBriefly(syncing)
		}
	}
	fetching, stop := salvaging(ctx)
	defer stop()
	for _, d := range docs {
		members, err := d.Devices(ctx)
		if err == nil && roster.List(members).Has(device) {
			if d.salvage(fetching, device, RemoveOptions{Device: true}) {
				d.syncBriefly(fetching)
			}
			var removal Removal
			if removal, err = d.remove(ctx, device, RemoveOptions{Device: true}); err == nil {
				result.Removed, result.Missing = append(result.Removed, d), append(result.Missing, removal.Missing...)
				members = removal.Invited
			}
		}
		if ctx.Err() != nil {
			return result, ctx.Err()
		}
		stray := func(m crdt.Device) bool {
			return m.By == device && m.Card.Person == x.person && !x.members.Has(m.Card.Device)
		}
		if err != nil && !errors.Is(err, ErrUnknown) || slices.ContainsFunc(members, stray) {
			result.Remains = append(result.Remains, d)
		}
	}
	return result, nil
}
