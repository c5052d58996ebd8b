package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/packer"
)

// RestoreOptions configures [Replica.Restore].
type RestoreOptions struct {
	// Name is the local name for a new document; "" for none.
	Name string
	// Tickets also copies the tickets that the other replica has issued or not redeemed yet. They belong to its key.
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
	a, err := from.archive(ctx)
	if err != nil {
		return nil, fmt.Errorf("restore %s: %w", from.id, err)
	}
	d, b, created, err := r.ensureArchive(ctx, a, o.Name)
	if err != nil {
		return nil, err
	}
	if !created {
		_, err = d.absorb(context.WithValue(ctx, blamedPeerKey{}, peer.ID("")), "", b)
		d.syncer.AnnounceSoon()
	}
	if err == nil {
		err = errors.Join(d.restoreRecords(ctx, from, o), r.addresses.Restore(ctx, from.replica.addresses, b.core.Devices()))
	}
	if err != nil {
		return nil, fmt.Errorf("restore %s: %w", d.id, err)
	}
	return d, nil
}

// archive returns the result of Export and archive.Read, without encoding it.
func (d *Doc) archive(ctx context.Context) (*archive.Archive, error) {
	if err := d.alive(); err != nil {
		return nil, err
	}
	a, blocks := &archive.Archive{Doc: d.id}, newBlockCache(d.replica.store)
	return a, d.withCopy(ctx, func(core *crdt.Doc) (err error) {
		if core.Len() == 0 {
			return ErrEmpty
		}
		if core.Compacted() {
			base, err := core.Origin()
			if err != nil {
				return err
			}
			a.Base = &base
		}

		for e, err := range core.Commits() {
			if err != nil {
				return err
			}
			b, err := blocks.Block(e.ID)
			if err := errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			a.Blocks = append(a.Blocks, b)
		}

		if a.Heads, err = core.Heads(); err != nil {
			return err
		}
		checkpoints, err := packer.Checkpoints(ctx, d.replica.store, d.id, core)
		a.Heads = append(a.Heads, checkpoints...)
		return err
	})
}

// restoreRecords copies a document's records other than its history: dropped commits, rescues and, if o asks for them,
// tickets.
func (d *Doc) restoreRecords(ctx context.Context, from *Doc, o RestoreOptions) error {
	if err := d.takeTurn(ctx); err != nil { // the turn keeps out Forget, and a ticket that is being redeemed
		return err
	}
	defer d.turn.Unlock()
	if o.Cloned && d.Private() {
		if err := d.replica.store.SetCloned(ctx, d.id); err != nil {
			return err
		}
	}
	if err := d.replica.dropped.Restore(ctx, d.id, from.replica.dropped); err != nil {
		return err
	}
	if err := d.restoreRescues(ctx, from); err != nil || !o.Tickets {
		return err
	}
	return d.version.restoreTickets(ctx, from.replica.store)
}

// restoreRescues copies the unforked rescues that are not here. The caller holds the turn.
func (d *Doc) restoreRescues(ctx context.Context, from *Doc) error {
	saved, err := from.replica.store.Rescues(ctx, d.id)
	if err != nil {
		return err
	}
	for _, s := range saved {
		here, err := d.replica.store.Rescues(ctx, d.id)
		if err != nil {
			return err
		}
		if s.Forked || slices.ContainsFunc(here, func(r store.Rescue) bool { return isOf(r, store.IDs(s.Heads)) }) {
			continue
		}
		slot, ok := freeSlot(here, store.RescuesMax)
		if !ok {
			return fmt.Errorf("the document already has %d saved versions: fork some, and restore again", store.RescuesMax)
		}
		snapshot, err := from.replica.store.RescueSnapshot(ctx, d.id, s)
		if err == nil {
			err = d.replica.store.PutRescue(ctx, d.id, store.Rescue{Slot: slot, Heads: s.Heads}, snapshot)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
