package replica

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/catchup"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/keeper"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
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
	short, err := prepare(ctx, departure{who: who, oneDevice: o.Device, cut: o.Cut})
	if err != nil {
		return Removal{}, err
	}

	removal, err := d.remove(ctx, who, o)
	if err != nil {
		return Removal{}, err
	}
	removal.Unsynced, removal.Unfetched = short.unsynced, short.unfetched
	return removal, nil
}

// prepareCut is prepareDeparture for a removal with a cut.
func (d *Doc) prepareCut(ctx context.Context, x departure) (shortfall, error) {
	p, ok := d.asPrivate()
	if !ok { // the revocation is refused
		return shortfall{}, nil
	}
	return p.prepareWithCut(ctx, x)
}

// prepareWithCut waits for no commits, since a cut voids all that this node lacks on purpose.
func (d *privateDoc) prepareWithCut(ctx context.Context, x departure) (shortfall, error) {
	synced := d.members.SyncBriefly(ctx)
	leaving, err := stored.Query(ctx, &d.stored, func(s *stored.State) roster.List { return x.atStake(s.Core, d.replica.author) })
	if len(leaving) > 0 {
		salvaging, cancel := catchup.Within(ctx, salvageTime)
		defer cancel()
		d.salvage(salvaging, leaving, x.cut...)
	}
	return shortfall{unsynced: !synced}, err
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
	result := Removal{Commit: e.Commit, Removed: e.Removed, Invited: e.Invited}
	result.Missing = d.orphans(context.WithoutCancel(ctx), e.Staying)
	if len(result.Missing) > 0 {
		d.replica.log.Warn("attachments of a removed member are not on this node", "doc", d.id, "count", len(result.Missing))
	}
	return result, nil
}

// salvageTime is how long a removal fetches its target's attachments, since the target is never asked for them
// afterwards. The target can still read meanwhile, and must not be able to prolong that.
const salvageTime = 30 * time.Second

// salvage fetches the attachments that a removal would orphan; for an index, those of all its documents too.
func (d *privateDoc) salvage(ctx context.Context, leaving roster.List, cut ...commit.ID) {
	r := d.replica
	members, _ := stored.Query(ctx, &d.stored, func(s *stored.State) roster.List { return roster.Of(s.Core) }) // the removal reports any error
	if !r.station.Online() || len(members.Connected(r.o.Host)) == 0 {
		return
	}

	staying := members.Filter(func(m crdt.Device) bool { return !leaving.Has(m.Card.Device) })
	if d.fetchOrphans(ctx, staying, cut...) {
		d.members.SyncBriefly(ctx) // for the edits that were made meanwhile
	}
	if w := d.indexed(); w != nil {
		_ = each(ctx, w.space.all(), tendsMax, func(doc *privateDoc) error { doc.fetchOrphans(ctx, staying); return nil }) // Missing lists the rest
	}
}

// fetchOrphans fetches the attachments that orphans returns, and reports whether there are any.
func (d *Doc) fetchOrphans(ctx context.Context, staying roster.List, cut ...commit.ID) bool {
	r := d.replica
	orphans := d.orphans(ctx, staying, cut...)
	var fetches errgroup.Group
	fetches.SetLimit(keeper.FetchesMax)
	for _, b := range orphans {
		fetches.Go(func() error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			noRoot := time.AfterFunc(membersync.BriefTime, cancel)
			defer noRoot.Stop()
			return r.o.Keep.Attachments.Fetch(ctx, b.Root, func(int64) error { noRoot.Stop(); return nil })
		})
	}
	if err := fetches.Wait(); err != nil {
		r.log.Debug("fetch attachments before a removal", "doc", d.id, "err", err)
	}
	return len(orphans) > 0
}

// orphans returns the attachments in the content that this node lacks and that none of these members is known to have
// added, the smallest first. A cut names an earlier version of the content.
func (d *Doc) orphans(ctx context.Context, members roster.List, cut ...commit.ID) []commit.Blob {
	store := d.replica.o.Keep.Attachments
	roots, err := d.stored.Attachments(ctx)
	listsNone := err == nil && len(roots) == 0
	if store == nil || listsNone {
		return nil
	}

	// Start with the attachments in the content that are not stored here.
	blobs := make(map[cid.Cid]commit.Blob)
	content, _ := d.View(ctx) // the removal reports any error
	if len(cut) > 0 {
		if past, err := d.stored.At(ctx, cut...); err == nil {
			content = past.View()
		}
	}
	collectBlobs(blobs, content)
	maps.DeleteFunc(blobs, func(root cid.Cid, _ commit.Blob) bool { return store.Holds(ctx, root) })

	// The first commit that lists a root has added it. If its author is one of the members, the attachment is no
	// orphan.
	unseen := maps.Clone(blobs) // a later commit that lists a root has only copied the value
	for c, err := range d.stored.Log(ctx) {
		if err != nil || len(unseen) == 0 {
			break
		}
		control, err := commit.ParseControl(c)
		if err != nil {
			break
		}
		for _, listed := range control.Blobs {
			root, _ := commit.BlobRoot(listed)
			if _, first := unseen[root]; first && members.Has(c.Author) {
				delete(blobs, root)
			}
			delete(unseen, root)
		}
	}

	return slices.SortedFunc(maps.Values(blobs), func(a, b commit.Blob) int { return cmp.Or(cmp.Compare(a.Size, b.Size), cmp.Compare(a.Name, b.Name)) })
}

func collectBlobs(blobs map[cid.Cid]commit.Blob, v any) {
	switch v := v.(type) {
	case commit.Blob:
		blobs[v.Root] = v
	case []any:
		for _, child := range v {
			collectBlobs(blobs, child)
		}
	case map[string]any:
		for _, child := range v {
			collectBlobs(blobs, child)
		}
	}
}

// Removed reports whether a member has proven that this device was removed from a private document, and by which
// device. The document then shows its last state before the removal, and later edits reach no member. A new invitation
// ends that.
func (d *Doc) Removed() (by commit.Author, ok bool) {
	return d.stored.Removed()
}
