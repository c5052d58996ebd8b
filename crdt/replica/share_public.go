package replica

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

func (d *publicDoc) invite(ctx context.Context, author commit.Author, role commit.Role) (Ticket, error) {
	t, err := d.ticket(nil) // before the grant, so that an error means that no role was granted
	if err == nil {
		_, err = d.setRole(ctx, author, role)
	}
	if err != nil {
		return Ticket{}, err
	}
	return t, nil
}

func (d *publicDoc) share(ctx context.Context, role commit.Role) (Ticket, error) {
	if role > commit.Manage {
		return Ticket{}, fmt.Errorf("share %s with role %s: use Read, Write or Manage: %w", d.id, role, commit.ErrMalformed)
	}
	if role < commit.Write {
		return d.ticket(nil)
	}

	// A ticket that grants a role has a secret. The offer is stored before the ticket is returned, so every ticket can
	// be redeemed.
	mine, err := d.stored.Role(ctx, d.replica.author)
	if err != nil {
		return Ticket{}, err
	}
	if mine < commit.Manage {
		return Ticket{}, d.explainRemoval(ctx, fmt.Errorf("share %s: author %s is not a manager: %w", d.id, d.replica.author, crdt.ErrRole))
	}

	var secret [32]byte
	rand.Read(secret[:]) // it never fails
	t, err := d.ticket(&secret)
	if err != nil {
		return Ticket{}, err
	}
	if err := membership.PutOffer(ctx, &d.stored, store.Offer{Secret: secret, Role: role, Expires: time.Now().Add(TicketLife)}); err != nil {
		return Ticket{}, err
	}
	return t, nil
}

func (d *publicDoc) ticket(secret *[32]byte) (Ticket, error) {
	if err := d.stored.Alive(); err != nil {
		return Ticket{}, err
	}
	h := d.replica.o.Host
	if h == nil {
		return Ticket{}, fmt.Errorf("share %s: %w", d.id, ErrOffline)
	}
	addrs := ticket.Choose(h.Addrs(), ticket.Preference{Default: ticket.DefaultIPs(), Local: ticket.LocalIPs()})
	return Ticket{Doc: d.id, Peer: peer.AddrInfo{ID: h.ID(), Addrs: addrs}, Secret: secret}.clone(), nil
}

// redeem answers a peer that presents a ticket's secret, and grants it the ticket's role.
func (d *publicDoc) redeem(ctx context.Context, st *stream.Stream, from peer.ID, secret [32]byte) error {
	ctx, cancel := context.WithDeadline(ctx, st.End)
	defer cancel()
	author, err := roster.Device(from)
	if err != nil {
		st.Reply(wire.Refused)
		return nil
	}
	err = d.claim(ctx, author, secret)
	if errors.Is(err, ErrRedeemed) || errors.Is(err, ErrUnknown) || errors.Is(err, crdt.ErrRole) {
		st.Reply(wire.Refused)
		return nil
	}
	if err != nil {
		return err
	}
	st.Reply(wire.OK)
	return nil
}

// claim grants an author the role of a ticket. The ticket is marked as used in the same write as
// the commit that grants the role. Its user may claim it again and succeeds while they have the
// role, but it does not restore a role that was revoked.
func (d *publicDoc) claim(ctx context.Context, author commit.Author, secret [32]byte) error {
	err := membership.ClaimOffer(ctx, &d.stored, author, secret, func(turn stored.Turn, o *store.Offer, used bool) error {
		_, err := turn.CommitEdit(ctx, o, func(s *stored.State) error {
			switch {
			case s.Core.Role(author) >= o.Role:
				return membership.ErrHasRole
			case used:
				return ErrRedeemed
			}
			return s.Core.Update(func(tx *crdt.Tx) error { tx.Grant(author, o.Role); return nil })
		})
		return err
	})
	if errors.Is(err, store.ErrNoOffer) {
		return ErrRedeemed
	}
	return err
}

// RemovedBy knows of no removal: a former member still syncs, and finds its role in the document.
func (d *publicDoc) RemovedBy() (commit.Author, bool) { return commit.Author{}, false }

func (d *publicDoc) CopyCommand() string { return d.stored.ForkCommand(nil) }

// Explain names the state of a held ticket, or else the way to recover from a removal.
func (d *publicDoc) Explain(ctx context.Context, err error) error {
	if !errors.Is(err, crdt.ErrRole) {
		return err
	}
	switch state, _ := d.TicketState(ctx); state { // if this fails, err is still correct without the detail
	case TicketPending:
		return fmt.Errorf("%w: %w", err, ErrRolePending)
	case TicketRefused:
		return fmt.Errorf("%w: %w", err, ErrRedeemed)
	}
	return d.explainRemoval(ctx, err)
}

// explainRemoval adds a remedy to a crdt.ErrRole.
func (d *publicDoc) explainRemoval(ctx context.Context, err error) error {
	if versions, _ := d.stored.Recoverable(ctx); len(versions) > 0 { // if this fails, err is still correct without the detail
		return fmt.Errorf("%w; Doc.Fork recovers the work from before the removal: %s", err, d.stored.ForkCommand(versions[len(versions)-1]))
	}
	members, _ := d.Members(ctx)
	if len(members) > 0 && !slices.ContainsFunc(members, func(m Member) bool { return m.Role == commit.Manage }) {
		return fmt.Errorf("%w; the document has no manager left, Doc.Fork makes a copy that this node manages: %s", err, d.stored.ForkCommand(nil))
	}
	return err
}
