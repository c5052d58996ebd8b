package replica

import (
	"context"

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
	// a stolen device's changes. Default: everything that this node has. Only a recovery cuts before the horizon in
	// effect; any other cut is raised to it.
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
	// Unsynced means that Remove has reached no member or keeper first, as while offline. The work of the removed devices
	// since the last sync is void. Recover does not set it.
	Unsynced bool
	// Unfetched lists the documents of which an online member has a version that did not arrive, or came without its key.
	// The edits of the removed devices in those versions are void, until the devices are writers again. A single document
	// or an index has its local name here. Recover does not set it.
	Unfetched []WorkspaceDoc
}

// Remove removes a person from a private document, with all their devices, and replaces the document's key. The
// argument who is the key of the person or of one of the devices. The error is [crdt.ErrRole] unless this device
// manages the document and has a higher role than the target.
//
// A removal voids the target's commits that this node lacks. So Remove first waits for the versions that the online members
// report: see [Replica.CatchUpProgress]. It gives up on a member after 30 seconds of failures, on the target after two
// minutes, and on the others after 30 minutes: see [Removal.Unfetched]. If ctx ends first, nobody is removed; the target
// gets at most half of that time. Remove then fetches the target's attachments for up to 30 seconds.
//
// Remove cancels this node's open tickets, as does every manager that receives the removal. Repeating it with an earlier
// cut voids more.
func (d *Doc) Remove(ctx context.Context, who commit.Author, o RemoveOptions) (Removal, error) {
	if err := d.checkCut(ctx, o); err != nil {
		return Removal{}, err
	}
	prepare := d.prepareDeparture
	if len(o.Cut) > 0 {
		prepare = d.prepareCut
	}
	short, err := prepare(ctx, departure.Plan{Who: who, OneDevice: o.Device, Cut: o.Cut})
	if err != nil {
		return Removal{}, err
	}

	removal, err := d.remove(ctx, who, o)
	if err != nil {
		return Removal{}, err
	}
	removal.Unsynced, removal.Unfetched = short.Unsynced, convert(short.Unfetched, exportEntry)
	return removal, nil
}

// prepareCut is prepareDeparture for a removal with a cut.
func (d *Doc) prepareCut(ctx context.Context, x departure.Plan) (departure.Shortfall, error) {
	p, ok := d.asPrivate()
	if !ok { // the revocation is refused
		return departure.Shortfall{}, nil
	}
	return d.replica.departures.PrepareCut(ctx, p.place, x)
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
