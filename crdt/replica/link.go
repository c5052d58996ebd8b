package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/departure"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/linked"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/spaces"
)

const (
	// LinkLife is how long a ticket from [Replica.Link] can be redeemed. It is short, since the ticket gives access to
	// all of a person's private documents.
	LinkLife = 15 * time.Minute
	// linkWaitTime is how long JoinLink waits for the first documents. The rest follow while Run runs.
	linkWaitTime = 30 * time.Second
)

// ErrLinked means that a device is linked to other devices already.
var ErrLinked = linked.ErrLinked

// isIndex reports whether the document is an index of linked devices, which Docs omits.
func (d *Doc) isIndex() bool { return d.replica.links.IsIndex(d.id) }

// Indexes returns the documents that Docs omits: those in which linked devices list their documents.
func (r *Replica) Indexes() []*Doc {
	return slices.DeleteFunc(r.allDocs(), func(d *Doc) bool { return !d.isIndex() })
}

// linking is AdmitCall, but it does not call f if ctx has ended.
func (r *Replica) linking(ctx context.Context, f func(context.Context) error) error {
	return r.set.AdmitCall(ctx, func(ctx context.Context) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		return f(ctx)
	})
}

// Link returns a ticket with which another device of the same person calls [Replica.JoinLink], within [LinkLife]. From
// then on each of the devices gets the other's private documents, present and future ones, with the same role but at
// most Manage. A document in which the person only reads needs a manager's [Doc.AddDevice]. The name, which may be "",
// describes this device to the others.
//
// Any holder of the ticket can become that device.
func (r *Replica) Link(ctx context.Context, name string) (t Ticket, err error) {
	err = r.linking(ctx, func(ctx context.Context) error {
		if !r.station.Online() {
			return ErrOffline
		}
		return r.links.Invite(ctx, name, func(index linked.Doc) (err error) {
			p, ok := index.(handle).asPrivate()
			if !ok {
				return fmt.Errorf("the index %s is not private: %w", index.ID(), crdt.ErrVersion)
			}
			t, err = p.issue(ctx, commit.Manage, LinkLife)
			return err
		})
	})
	if err != nil {
		return Ticket{}, fmt.Errorf("link a device: %w", err)
	}
	return t, nil
}

// JoinLink redeems a ticket from [Replica.Link]. This device becomes one of the issuer's person: it gets the issuer's
// private documents, and the issuer gets this device's, so the ticket must come from a device of the same user.
// JoinLink waits up to 30 seconds for the documents; the rest follow while Run runs.
//
// The error is [ErrLinked] if this device is linked to others: call Unlink with its own key first.
func (r *Replica) JoinLink(ctx context.Context, t Ticket, name string) error {
	var d *Doc
	err := r.linking(ctx, func(ctx context.Context) (err error) {
		d, err = r.joinLink(ctx, t.clone(), name)
		return err
	})
	if err != nil {
		return fmt.Errorf("link this device: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, linkWaitTime)
	defer cancel()
	for _, err := range d.stored.Watch(ctx) {
		if r.links.Served(ctx, handle{d}) || err != nil {
			break
		}
	}
	// The device is linked by now, and Run repeats the following steps if they fail.
	_ = r.linking(ctx, r.links.Sync)
	d.syncIfPrivate(ctx)
	return nil
}

func (r *Replica) joinLink(ctx context.Context, t Ticket, name string) (index *Doc, err error) {
	switch {
	case !t.Link || !t.Encrypted || t.Secret == nil || t.Peer.ID == "":
		return nil, fmt.Errorf("%w that links devices: get one from the other device (device link, Replica.Link)", ErrTicket)
	case !r.station.Online():
		return nil, ErrOffline
	case t.Peer.ID == r.o.Host.ID():
		return nil, fmt.Errorf("%w for this device, which issued it: use it on the other one", ErrTicket)
	}
	if d := r.byID(t.Doc); d != nil && d.IsKeeper() {
		return nil, fmt.Errorf("%w for this device, which is a keeper of the issuer's documents: remove it from them first (doc keeper rm)", ErrTicket)
	}
	err = r.links.Join(ctx, t.Doc, name, func() (_ linked.Doc, err error) {
		index, err = r.private.join(ctx, t, "")
		return handle{index}, err
	})
	return index, err
}

// LinkedDevice is one of a person's devices.
type LinkedDevice struct {
	Device commit.Author
	Name   string // chosen by the device
}

// Linked returns the devices of this device's person, itself included, sorted by key.
func (r *Replica) Linked(ctx context.Context) ([]LinkedDevice, error) {
	if err := r.alive(); err != nil {
		return nil, err
	}
	var list []LinkedDevice
	err := r.links.Each(ctx, func(device commit.Author, name string) { list = append(list, LinkedDevice{device, name}) })
	if err != nil {
		return nil, fmt.Errorf("list linked devices: %w", err)
	}
	return list, nil
}

// RestoreLinks copies the person and the indexes of another replica, such as that of a backup. They apply whenever
// this replica is opened with that one's key. A link that this replica has for the key stays.
func (r *Replica) RestoreLinks(ctx context.Context, from *Replica) error {
	err := r.linking(ctx, func(ctx context.Context) error {
		if err := from.alive(); err != nil {
			return err
		}
		return r.links.Restore(ctx, from.store, func(index commit.ID) (err error) {
			if d := from.byID(index); d != nil {
				_, err = r.Restore(ctx, d, RestoreOptions{})
			}
			return err
		})
	})
	if err != nil {
		return fmt.Errorf("restore linked devices: %w", err)
	}
	return nil
}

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
// repeats the removals. It first waits for the device's work, as [Doc.Remove] does.
//
// With its own key, this device leaves the others and takes a new person. It keeps its documents and roles until
// another device unlinks it too.
func (r *Replica) Unlink(ctx context.Context, device commit.Author) (result Unlinked, err error) {
	err = r.linking(ctx, func(ctx context.Context) error {
		if err := r.links.CheckUnlink(ctx, device); err != nil {
			return err
		}
		// This comes first, since the other devices remove one as soon as they hear that it is unlinked.
		if err := r.prepareUnlink(ctx, device); err != nil {
			return err
		}
		return r.links.Unlink(ctx, device, func(stray func(crdt.Device) bool) (err error) {
			result, err = r.removeEverywhere(ctx, device, stray)
			return err
		})
	})
	if err != nil {
		return result, fmt.Errorf("unlink device %s: %w", device, err)
	}
	return result, nil
}

// prepareUnlink is prepareDeparture for all documents that have a device as another member.
func (r *Replica) prepareUnlink(ctx context.Context, device commit.Author) error {
	var roots []*spaces.Doc
	for _, d := range r.private.only(r.Docs()) {
		circle, _ := d.mesh.ReadCircle(ctx) // the removal gets the same error
		if circle.Has(device) && d.place.FindWorkspace(ctx) == nil {
			roots = append(roots, d.place)
		}
	}
	return r.departures.Prepare(ctx, departure.Plan{Who: device, OneDevice: true}, roots...)
}

// removeEverywhere removes a device from all documents in which this one has a higher role.
func (r *Replica) removeEverywhere(ctx context.Context, device commit.Author, stray func(crdt.Device) bool) (result Unlinked, err error) {
	var docs, following []*privateDoc
	for _, d := range r.private.only(r.Docs()) {
		if d.stored.Touch(ctx) == nil && d.place.Workspace() != nil {
			following = append(following, d)
		} else {
			docs = append(docs, d)
		}
	}

	for _, d := range docs {
		members, err := d.stored.Devices(ctx)
		if err == nil && roster.List(members).Has(device) {
			var removal Removal
			if removal, err = d.remove(ctx, device, RemoveOptions{Device: true}); err == nil {
				result.Removed = append(result.Removed, d.Doc)
				result.Missing = append(result.Missing, removal.Missing...)
				members = removal.Invited
			}
		}

		if ctx.Err() != nil {
			return result, ctx.Err()
		}
		failed := err != nil && !errors.Is(err, ErrUnknown)
		if failed || slices.ContainsFunc(members, stray) {
			result.Remains = append(result.Remains, d.Doc)
		}
	}

	// An index stands for the documents of its workspace, but for those that its removal does not reach.
	for _, d := range following {
		if w := d.place.Workspace(); w != nil && d.place.Shuns(device) {
			w.TendNow(ctx, d.place)
			result.Missing = append(result.Missing, r.departures.Orphans(ctx, d.place, w.Team().Members)...)
			if role, err := d.stored.Role(ctx, device); err != nil || role > commit.None {
				result.Remains = append(result.Remains, d.Doc)
			}
		}
	}
	return result, ctx.Err()
}
