package replica

import (
	"context"
	"io"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

// The two versions of documents share the log, edits, snapshots and the transfer of commits. This file declares the calls
// in which they differ, beside stored.Hooks and carrier.Route.
// publicDoc implements it for version 1, in public.go and the files *_public.go, and privateDoc for
// version 2. Replica.shelf chooses between them, once, when a document is opened.
//
// A feature that only version 2 has, such as presence, is a method of privateDoc. Its exported method calls asPrivate.

// A shelf holds a replica's documents of one version.
type shelf interface {
	// open returns the part of a new Doc that depends on the version.
	open(*Doc) (version, syncer.Syncer)
	// checkRoom returns an ErrFull if no document can be added. The replica's mu is held.
	checkRoom() error
	// beforeCreate is called before a new document is stored, and may refuse that.
	beforeCreate() error
	// join implements Replica.Join for a well-formed ticket, while the replica is online.
	join(ctx context.Context, t Ticket, name string) (*Doc, error)
}

// shelf returns the shelf of version 2 if private is set, and otherwise that of version 1.
func (r *Replica) shelf(private bool) shelf {
	if private {
		return &r.private
	}
	return &r.public
}

// version is the part of a document that depends on its version. It is nil in a zero Doc.
type version interface {
	upkeep
	joining
	inviting
	compacting
}

// upkeep follows a document's life.
type upkeep interface {
	// shelve puts the document on its shelf, and starts its sync. The replica's mu is held.
	shelve()
	// unshelve undoes that for a document that is being forgotten. The replica's mu is not held.
	unshelve()
	// noteChange hears that the document was created or written.
	noteChange()
}

// joining redeems this device's ticket.
type joining interface {
	// redemption returns the request that shows a ticket's secret to its issuer.
	redemption(secret [32]byte) wire.Request
	// refusal returns why an issuer has refused a ticket, or nil if the status means no refusal.
	refusal(status wire.Status, rest io.Reader) error
	// ticketState implements Doc.TicketState.
	ticketState(context.Context) (TicketState, error)
	// restoreTickets copies the tickets of another replica's store. The caller holds the turn.
	restoreTickets(ctx context.Context, from *store.Store) error
}

// inviting grants roles.
type inviting interface {
	// invite implements Doc.Invite.
	invite(context.Context, commit.Author, commit.Role) (Ticket, error)
	// share implements Doc.Share.
	share(context.Context, commit.Role) (Ticket, error)
}

// compacting drops old history.
type compacting interface {
	// compact advances the horizon and cuts the log. now skips any wait: see Doc.CompactNow.
	compact(ctx context.Context, now bool) (Compaction, error)
}

// asPrivate returns the document as one of version 2, if it is one.
func (d *Doc) asPrivate() (p *privateDoc, ok bool) {
	p, ok = d.version.(*privateDoc)
	return p, ok
}

// Private reports whether the document has version 2.
func (d *Doc) Private() bool {
	_, ok := d.asPrivate()
	return ok
}
