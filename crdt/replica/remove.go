package replica

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/departure"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// ErrRemoved accompanies [crdt.ErrRole] on a device that was removed from a private document.
var ErrRemoved = stored.ErrRemoved

// RemoveOptions are the terms of a removal. The zero value removes a person and keeps their work.
type RemoveOptions struct {
	// Device removes only the named device, not the other devices of its person.
	Device bool
	// Cut is the version up to which the target's edits, invitations and removals stay valid. An earlier version undoes
	// a stolen device's changes. Without a cut, all edits stay that a remaining writer or keeper has accepted. Only a
	// recovery cuts before the horizon in effect; any other cut is raised to it.
	Cut []commit.ID
}

// Removal is the outcome of [Doc.Remove] or [Replica.Recover].
type Removal struct {
	Commit commit.ID
	// Recovery is set only by Recover.
	Recovery Recovery
	// Removed lists the devices that have lost their role, including those whose invitation the cut has voided.
	Removed []crdt.Device
	// Invited lists the members that a removed device had invited. They stay: review them.
	Invited []crdt.Device
	// Missing lists the attachments of removed devices that this node has failed to fetch; after a compaction, also those
	// of unknown authors. They are lost unless a remaining member or keeper has them. Recover does not set it.
	Missing []commit.Blob
}

// Remove removes a person from a private document, with all their devices, and replaces the document's key. The
// argument who is the key of the person or of one of the devices. The error is [crdt.ErrRole] unless this device
// manages the document and has a higher role than the target.
//
// The target's edits stay if a remaining writer or keeper has accepted them before it hears of the removal, however late
// that is: see [Doc.LateWork]. Remove first fetches those that online readers, keepers and the target have. It gives up on a
// device after 30 seconds of failures, on the target after two minutes, and on the others after 30 minutes. If ctx ends
// first, nobody is removed; the target gets at most half of that time. Remove then fetches the target's attachments for up
// to 30 seconds.
//
// Remove cancels this node's open tickets, as does every manager that receives the removal. Repeating it with a cut
// discards work afterwards. With a cut in the index of a workspace, it is [Workspace.Remove].
//
// In a public document, Remove takes an author's role, and also fetches from connected peers without one. A cut there
// discards only late work, and the error is [crdt.ErrVersion] if it leaves out any other edit.
func (d *Doc) Remove(ctx context.Context, who commit.Author, o RemoveOptions) (Removal, error) {
	if len(o.Cut) > 0 && d.stored.Touch(ctx) == nil && d.IsWorkspace() {
		return d.cutWorkspace(ctx, who, o)
	}
	if err := d.prepareDeparture(ctx, departure.Plan{Who: who, OneDevice: o.Device, Cut: o.Cut}); err != nil {
		return Removal{}, err
	}
	if p, ok := d.version.(*publicDoc); ok {
		return p.remove(ctx, who, o.Cut)
	}
	return d.remove(ctx, who, o)
}

// prepareDeparture fetches the work of a member who is about to lose its role, in a document of any kind.
func (d *Doc) prepareDeparture(ctx context.Context, x departure.Plan) error {
	err := d.stored.WhileOpen(ctx, func(ctx context.Context) error {
		p, ok := d.asPrivate()
		public, isPublic := d.version.(*publicDoc)
		switch {
		case isPublic && len(x.Cut) == 0:
			return public.fetchWork(ctx, x.Who)
		case !ok: // a cut discards what this node lacks
			return nil
		case d.place.FindWorkspace(ctx) != nil: // the revocation is refused
			return nil
		case len(x.Cut) > 0:
			return d.replica.departures.PrepareCut(ctx, p.place, x)
		}
		return d.replica.departures.Prepare(ctx, x, p.place)
	})
	if err != nil {
		return fmt.Errorf("fetch the work of %s in %s: no role was changed: %w", x.Who, d.id, err)
	}
	return nil
}

// remove writes the revocation for Remove and for the unlinking of a device, which have prepared it. The result tells the
// user the removal's effect, and which attachments are still missing here.
func (d *Doc) remove(ctx context.Context, who commit.Author, o RemoveOptions) (Removal, error) {
	var e membership.Effect
	_, err := membership.Change(ctx, &d.stored, func(m *membership.Amending) (err error) {
		e, err = m.Revoke(who, o.Device, o.Cut)
		return err
	})
	if err != nil {
		return Removal{}, err
	}
	result := removalOf(e)
	result.Missing = d.replica.departures.Orphans(context.WithoutCancel(ctx), d.place, e.Staying)
	if len(result.Missing) > 0 {
		d.replica.log.Warn("attachments of a removed member are not on this node", "doc", d.id, "count", len(result.Missing))
	}
	return result, nil
}

// Removed reports whether a member has proven that this device was removed from a private document, and by which
// device. The document then shows its last state before the removal, and later edits reach no member. A new invitation
// ends that.
func (d *Doc) Removed() (by commit.Author, ok bool) {
	return d.stored.Removed()
}

func removalOf(e membership.Effect) Removal {
	return Removal{Commit: e.Commit, Removed: e.Removed, Invited: e.Invited}
}
