package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/candidate"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// RestoreOptions configures [Replica.Restore].
type RestoreOptions struct {
	// Name is the local name for a new document; "" for none.
	Name string
	// Tickets also copies the tickets that the other replica has issued or not redeemed yet. They belong to its key.
	// An issued one that is unused arrives cancelled, since it may have been used or withdrawn after a backup.
	Tickets bool
	// Cloned says that this device takes over the other replica's key, which a recovery then cannot shut out.
	Cloned bool
}

// Restore merges a document of another replica, such as that of a backup, as Export and Import would. It has no limit
// on the size of the history, which it holds in memory, and also copies the members' addresses and the versions that
// Recoverable lists.
func (r *Replica) Restore(ctx context.Context, from *Doc, o RestoreOptions) (_ *Doc, err error) {
	ctx, admitted, err := r.calls.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer admitted.End(&err)
	if from == nil {
		return nil, errors.New("restore document: the source document is nil")
	}
	arriving := from.place.IsArriving()
	a, err := from.stored.Archive(ctx)
	if err != nil {
		return nil, fmt.Errorf("restore %s: %w", from.id, err)
	}
	d, b, created, err := r.ensureArchive(ctx, a, o.Name, arriving)
	if err != nil {
		return nil, err
	}
	if !created {
		_, err = candidate.Absorb(stored.BlameArchive(ctx), &d.stored, "", b)
		d.syncer.AnnounceSoon()
	}
	if err == nil && !arriving {
		err = d.place.SetArrived(ctx)
	}
	if err == nil {
		err = errors.Join(d.restoreRecords(ctx, from, o), r.addresses.Restore(ctx, from.replica.addresses, b.Core.Devices()))
	}
	if err != nil {
		return nil, fmt.Errorf("restore %s: %w", d.id, err)
	}
	return d, nil
}

// restoreRecords copies a document's records other than its history: pending work, dropped commits, rescues and, if o
// asks for them, tickets.
func (d *Doc) restoreRecords(ctx context.Context, from *Doc, o RestoreOptions) error {

	turn, err := d.stored.TakeTurn(ctx) // the turn keeps out Forget, and a ticket that is being redeemed
	if err != nil {
		return err
	}
	defer turn.End()
	if o.Cloned && d.Private() {
		if err := d.replica.store.SetCloned(ctx, d.id); err != nil {
			return err
		}
	}
	if err := d.replica.set.Dropped.Restore(ctx, d.id, from.replica.set.Dropped); err != nil {
		return err
	}
	if err := turn.RestoreRescues(ctx, &from.stored); err != nil || !o.Tickets {
		return err
	}
	return d.version.restoreTickets(ctx, from.replica.store)
}
