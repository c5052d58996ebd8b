package replica

import (
	"cmp"
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
)

// LostWork returns the work of a lost device that its recovery has voided. An owner's device repeats the edits
// when they arrive, so this is the changes of members, the edits without a key, and what release 0.6.0 has left void. Only
// an owner gets any.
// [Doc.Reapply] takes it over, and a repeated recovery with a cut rejects it. The index of a workspace adds the
// edits of all its documents that are here.
func (d *Doc) LostWork(ctx context.Context) (w crdt.LostWork, err error) {
	if d.isUndisputed() && !d.IsWorkspace() {
		return w, cmp.Or(d.stored.Alive(), ctx.Err())
	}
	err = d.stored.Use(ctx, func(s *stored.State) (err error) { w, err = s.Core.LostWork(); return err })
	space := d.place.Indexed()
	if err != nil || space == nil {
		return w, err
	}
	byDoc, err := space.LostEdits(ctx)
	for _, edits := range byDoc {
		w.Edits = append(w.Edits, edits...)
	}
	return w, err
}

// ReapplyOptions configures [Doc.Reapply].
type ReapplyOptions struct {
	// Key opens work that no writer has sent the key for, as when it comes from a keeper. It may be nil.
	Key *RecoveryKey
}

// Reapply repeats the removals and edits of [Doc.LostWork], and returns that work. The lost device
// stays removed. Its invitations are not repeated, since a thief may have made them. The error is [crdt.ErrRole] unless
// this device is an owner, and [crdt.ErrLocked] if the recovery key is needed.
//
// With the index of a workspace it includes [Workspace.Settle], and covers all documents. After an error, another call
// applies the rest.
func (d *Doc) Reapply(ctx context.Context, o ReapplyOptions) (w crdt.LostWork, err error) {
	p, ok := d.asPrivate()
	if !ok && o.Key != nil {
		return w, errNoRecoveryKey
	}
	if !ok {
		return w, fmt.Errorf("change members of %s: the document is not private: %w", d.id, cmp.Or(d.stored.Alive(), ctx.Err(), crdt.ErrVersion))
	}
	d.syncIfPrivate(ctx)
	if w, err = p.place.Recovery().Reapply(ctx, signerOf(o.Key)); err != nil {
		return w, err
	}
	if space := d.place.Indexed(); space != nil {
		edits, err := space.Reapply(ctx, signerOf(o.Key))
		if err != nil {
			return crdt.LostWork{}, err
		}
		w.Edits = append(w.Edits, edits...)
	}
	d.syncIfPrivate(ctx)
	return w, nil
}

// unlinkLost unlinks those removed devices that are lost. Otherwise this device would go on sharing documents with
// them.
func (r *Replica) unlinkLost(ctx context.Context, removal *Removal, named commit.Author) error {
	ours, err := r.links.Members(ctx)
	if err != nil {
		return err
	}
	for _, m := range removal.Removed {
		if device := m.Card.Device; ours.Has(device) && (m.Role == commit.Owner || device == named) {
			u, err := r.Unlink(ctx, device)
			if err != nil {
				return fmt.Errorf("the lost device is removed, but still linked: %w; try again: p2pnode device unlink %s", err, device)
			}
			removal.Recovery.Unlinked = append(removal.Recovery.Unlinked, device)
			removal.Recovery.Remains = append(removal.Recovery.Remains, u.Remains...)
		}
	}
	return nil
}

// followRecovery unlinks the document's creator if one of these verified, new commits is its recovery. Only the creator
// has chosen the recovery key: otherwise any stranger could invite a device and have it unlinked. The index is not
// replaced, since several devices may hear of the recovery at once.
func (d *privateDoc) followRecovery(commits []block.Block) {
	r := d.replica
	if !r.links.IsLinked() || d.place.IsPage() { // there the key removes creators that are not lost
		return
	}
	for _, b := range commits {
		c, a := roster.AmendmentOf(b)
		if a != nil && len(a.After) == 0 {
			return // the document is new here, and its recoveries are old
		}
		if a == nil || a.Revocation == nil || workspace.IsStamped(c.Author, a) {
			continue
		}
		r.station.Background(func(ctx context.Context) {
			if err := r.links.UnlinkCreator(ctx, handle{d.Doc}, c.Author, a); err != nil && ctx.Err() == nil {
				r.log.Warn("unlink a lost device", "doc", d.id, "err", err)
			}
		})
	}
}
