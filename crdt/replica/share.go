package replica

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// Invite grants author a role and returns a ticket that locates the document. Demoting the last
// manager fails with [crdt.ErrRole].
//
// A private document needs more than the author's key, so there Invite only changes the role of a member's device: use
// InviteCard.
func (d *Doc) Invite(ctx context.Context, author commit.Author, role commit.Role) (Ticket, error) {
	if d.private {
		return d.inviteMember(ctx, author, role)
	}
	t, err := d.ticket(nil) // before the grant, so that an error means that no role was granted
	if err == nil {
		_, err = d.Update(ctx, func(tx *crdt.Tx) error { tx.Grant(author, role); return nil })
	}
	if err != nil {
		return Ticket{}, err
	}
	return t, nil
}

// Share issues a ticket. For Write or Manage, which only a manager can grant, the first peer to
// redeem it at this node within [TicketLife] gets the role. A ticket for a lower role lets any
// holder read, and does not expire.
//
// Every ticket of a private document is redeemed, one for Read too, and only a manager issues it. An owner may grant
// Owner. Any removal or demotion that this node hears of cancels the ticket.
func (d *Doc) Share(ctx context.Context, role commit.Role) (Ticket, error) {
	if err := d.alive(); err != nil {
		return Ticket{}, err
	}
	if d.private {
		return d.sharePrivate(ctx, max(role, commit.Read), TicketLife)
	}
	if role > commit.Manage {
		return Ticket{}, fmt.Errorf("share %s with role %s: use Read, Write or Manage: %w", d.id, role, commit.ErrMalformed)
	}
	if role < commit.Write {
		return d.ticket(nil)
	}

	// A ticket that grants a role has a secret. The offer is stored before the ticket is returned, so every ticket can
	// be redeemed.
	mine, err := d.Role(ctx, d.replica.author)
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
	if err := d.putOffer(ctx, store.Offer{Secret: secret, Role: role, Expires: time.Now().Add(TicketLife)}); err != nil {
		return Ticket{}, err
	}
	return t, nil
}

// Withdraw cancels one ticket from [Doc.Share] or [Replica.Link]. The error is [ErrRedeemed] if it has granted its role
// already, and [ErrTicket] unless this device has issued it.
func (r *Replica) Withdraw(ctx context.Context, t Ticket) error {
	d, err := r.Lookup(t.Doc)
	if err == nil {
		err = d.withdraw(ctx, t.Secret)
	}
	if err != nil {
		return fmt.Errorf("withdraw ticket: %w", err)
	}
	return nil
}

func (d *Doc) withdraw(ctx context.Context, secret *[32]byte) error {
	if err := d.takeTurn(ctx); err != nil { // excludes a redemption
		return err
	}
	defer d.turn.Unlock()
	if secret == nil {
		return fmt.Errorf("%w: it only locates the document; remove the member instead", ErrRedeemed)
	}
	o, err := d.replica.store.Offer(ctx, d.id, *secret)
	switch {
	case errors.Is(err, store.ErrNoOffer):
		return fmt.Errorf("%w of this device: only its issuer can withdraw it", ErrTicket)
	case err != nil:
		return err
	case o.RedeemedBy != nil:
		return fmt.Errorf("%w: device %s has used it; remove that member instead", ErrRedeemed, *o.RedeemedBy)
	}
	o.Expires = time.Unix(0, 0)
	return d.replica.store.PutOffer(ctx, d.id, o)
}

func (d *Doc) putOffer(ctx context.Context, o store.Offer) error {
	d.replica.docsLock.Lock() // held across I/O, so that nothing is written for a forgotten document
	defer d.replica.docsLock.Unlock()
	if d.forgotten() {
		return fmt.Errorf("share %s: %w", d.id, ErrUnknown)
	}
	return d.replica.store.PutOffer(context.WithoutCancel(ctx), d.id, o)
}

func (d *Doc) ticket(secret *[32]byte) (Ticket, error) {
	if err := d.alive(); err != nil {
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
func (d *Doc) redeem(ctx context.Context, st *stream.Stream, from peer.ID, secret [32]byte) error {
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

// errHasRole means that a ticket would grant nothing new.
var errHasRole = errors.New("the role is already granted")

// claim grants an author the role of a ticket. The ticket is marked as used in the same write as
// the commit that grants the role. Its user may claim it again and succeeds while they have the
// role, but it does not restore a role that was revoked.
func (d *Doc) claim(ctx context.Context, author commit.Author, secret [32]byte) error {
	err := d.claimOffer(ctx, author, secret, func(o *store.Offer, used bool) error {
		_, err := d.commitEdit(ctx, o, func(core *crdt.Doc) error {
			switch {
			case core.Role(author) >= o.Role:
				return errHasRole
			case used:
				return ErrRedeemed
			}
			return core.Update(func(tx *crdt.Tx) error { tx.Grant(author, o.Role); return nil })
		})
		return err
	})
	if errors.Is(err, store.ErrNoOffer) {
		return ErrRedeemed
	}
	return err
}

// claimOffer checks that a ticket is valid for an author, and calls grant while it holds the turn. grant writes the
// offer together with its commit, or returns errHasRole; used means that the author has claimed the ticket before.
func (d *Doc) claimOffer(ctx context.Context, author commit.Author, secret [32]byte, grant func(o *store.Offer, used bool) error) error {
	if err := d.takeTurn(ctx); err != nil {
		return err
	}
	defer d.turn.Unlock()
	o, err := d.replica.store.Offer(ctx, d.id, secret)
	if err != nil {
		return err
	}
	used := o.RedeemedBy != nil
	usedByOther := used && *o.RedeemedBy != author
	if usedByOther || time.Now().After(o.Expires) {
		return ErrRedeemed
	}
	o.RedeemedBy = &author
	if err := grant(&o, used); !errors.Is(err, errHasRole) {
		return err
	}
	if used {
		return nil
	}
	return d.replica.store.PutOffer(ctx, d.id, o)
}
