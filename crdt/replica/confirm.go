package replica

import (
	"context"
	"fmt"
	"log/slog"

	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/confirm"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// ErrUnconfirmed means that a private document takes no edits on this device, since a member whom its user takes for
// removed might read them. [Doc.Unconfirmed] says why, and [Doc.Confirm] ends it.
var ErrUnconfirmed = confirm.ErrUnconfirmed

// Unconfirmed says why a document's edits fail with [ErrUnconfirmed]. The zero value means that they do not.
//
//   - Restored means that the document stems from a backup, which may lack a removal. A sync with a keeper ends that too,
//     and so does one with each of the devices in Awaited.
//   - VoidRemovals lists the devices that this one has removed in vain, as when another manager has promoted them at the
//     same time, and those whose removal by a lost device a recovery has voided. Their removal by a higher role ends that
//     too, as does [Doc.Reapply] in the second case.
type Unconfirmed = confirm.State

// Unconfirmed returns why the document, or its workspace, needs [Doc.Confirm]. It loads no document but a restored one, so
// it knows of a void removal only once the document has been read or synced since Open.
func (d *Doc) Unconfirmed(ctx context.Context) (Unconfirmed, error) {
	return d.onConfirmation(ctx, "read the state of", (*confirm.Doc).State)
}

// Confirm accepts the present members of the document, or of its workspace, so that this device edits again. Show them to
// the user first: all will read those edits. It returns what it has ended, and needs no role and no network.
func (d *Doc) Confirm(ctx context.Context) (Unconfirmed, error) {
	return d.onConfirmation(ctx, "confirm the members of", func(_ *confirm.Doc, ctx context.Context) (confirm.State, error) {
		if err := d.stored.Touch(ctx); err != nil { // a page learns of its workspace
			return confirm.State{}, err
		}
		return d.place.Confirmation().Confirm(ctx)
	})
}

func (d *Doc) onConfirmation(ctx context.Context, action string, f func(*confirm.Doc, context.Context) (confirm.State, error)) (Unconfirmed, error) {
	var s confirm.State
	err := d.stored.WhileOpen(ctx, func(ctx context.Context) (err error) {
		if d.Private() && ctx.Err() == nil {
			s, err = f(d.place.Confirmation(), ctx)
			return err
		}
		return ctx.Err()
	})
	if err != nil {
		return Unconfirmed{}, fmt.Errorf("%s %s: %w", action, d.id, err)
	}
	return s, nil
}

// NoteRestored makes all private documents in a store unconfirmed, and cancels the unused tickets of all documents. Call it
// before [Open] if the store has been put back from a backup as a whole. [Replica.Restore] needs no such call.
func NoteRestored(ctx context.Context, datastore ds.Batching) error {
	s := store.New(datastore, slog.New(slog.DiscardHandler))
	if err := s.CancelOffers(ctx); err != nil {
		return err
	}
	private, err := s.Private(ctx)
	if err != nil {
		return err
	}
	records := make(map[commit.ID]store.Confirmation)
	for id := range private {
		if !isPageIn(ctx, s, id) {
			records[id] = store.Confirmation{Restored: true}
		}
	}
	if len(records) == 0 {
		return nil
	}
	if err := s.SetConfirmations(ctx, records); err != nil {
		return fmt.Errorf("record the restore of documents: %w", err)
	}
	return nil
}

// isPageIn reports whether a stored document is known to belong to a workspace. A compacted one lacks the commit that tells.
func isPageIn(ctx context.Context, s *store.Store, id commit.ID) bool {
	first, err := s.Block(ctx, id)
	if err != nil {
		return false
	}
	kind, _ := workspace.OfFirst(id, first)
	return kind == workspace.Document
}

// noteRestored precedes the restore of a document. One that is here already knows no less than before.
func (r *Replica) noteRestored(ctx context.Context, core *crdt.Doc) error {
	if kind, _ := workspace.Of(core); kind == workspace.Document || r.byID(core.ID()) != nil {
		return nil
	}
	return r.confirmations.NoteRestored(ctx, core.ID())
}

// askAfterRestore pulls the restored documents from their members until ctx ends.
func (r *Replica) askAfterRestore(ctx context.Context) {
	arrivals := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if device, err := roster.Device(c.RemotePeer()); err == nil && r.mesh.Knows(device) {
			r.confirmations.Wake()
		}
	}}
	r.o.Host.Network().Notify(arrivals)
	defer r.o.Host.Network().StopNotify(arrivals)

	find := func(id commit.ID) *confirm.Doc {
		if d := r.private.byID(id); d != nil {
			return d.place.Confirmation()
		}
		return nil
	}
	r.confirmations.Run(ctx, find, func(device commit.Author) bool { return redial.Connected(r.o.Host, roster.Peer(device)) })
}
