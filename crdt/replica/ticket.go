package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// ticketSizeMax is the length of the longest text that every release reads as a ticket.
const ticketSizeMax = 2 << 10

// TicketLife is how long a ticket from Share can be redeemed. The granted role does not expire.
const TicketLife = 7 * 24 * time.Hour

// Ticket errors.
var (
	// ErrTicket means that a text is not a valid ticket.
	ErrTicket = ticket.ErrTicket
	// ErrRedeemed means that a ticket is used, expired or unknown to its issuer.
	ErrRedeemed = carrier.ErrRedeemed
)

// Ticket is an invitation to a document: its ID, the issuer's addresses and, optionally, a
// secret that grants a role to its first user.
type Ticket struct {
	Doc    commit.ID
	Peer   peer.AddrInfo
	Secret *[32]byte // nil if the role is already granted, or for reading only

	// Network is the name of the issuer's network; empty: unknown, as in tickets of earlier releases.
	Network string
	// Private means that the issuer's network has a pre-shared key.
	Private bool
	// Internet means that the members meet through the public IPFS network. Earlier releases refuse such a ticket.
	Internet bool

	// Encrypted means that the document is private. Earlier releases refuse such a ticket. Only it has the fields below.
	Encrypted bool
	// Link means that the ticket links a device: see [Replica.JoinLink].
	Link bool
	// Heads are the latest changes of membership that the issuer knows. They outlast compaction, and expose a base
	// that a removed manager has forged.
	Heads []commit.ID
	// Others are keepers and members that supply the document to an invited device while the issuer is away.
	Others []peer.AddrInfo
}

// clone returns a ticket that shares no memory with t, without empty addresses.
func (t Ticket) clone() Ticket {
	c := t
	c.Peer, c.Heads, c.Others = clonePeer(t.Peer), slices.Clone(t.Heads), nil
	for _, p := range t.Others {
		c.Others = append(c.Others, clonePeer(p))
	}
	if t.Secret != nil {
		c.Secret = new(*t.Secret)
	}
	return c
}

func clonePeer(p peer.AddrInfo) peer.AddrInfo {
	c := peer.AddrInfo{ID: p.ID}
	for _, a := range p.Addrs {
		if len(a) > 0 {
			c.Addrs = append(c.Addrs, slices.Clone(a))
		}
	}
	return c
}

// String encodes the ticket as one checksummed word that starts with "p2pdoc". Earlier releases
// read it too, unless Internet or Encrypted is set.
func (t Ticket) String() string {
	t = t.clone()
	d := ticket.Doc{ID: t.Doc, Secret: t.Secret, Peer: t.Peer, Network: t.Network, Private: t.Private, Internet: t.Internet,
		Encrypted: t.Encrypted, Link: t.Link, Others: t.Others}
	for _, id := range t.Heads {
		d.Heads = append(d.Heads, id)
	}
	return d.String()
}

// ParseTicket finds and parses the ticket in text, ignoring the characters that chats, mail
// programs and terminals add. Errors match [ErrTicket] and do not quote the text.
func ParseTicket(text string) (t Ticket, err error) {
	d, err := ticket.ParseDoc(text)
	if err != nil && !errors.Is(err, ErrTicket) {
		err = fmt.Errorf("read ticket: %w that can be opened: %w", ErrTicket, errors.Unwrap(err))
	}
	t = Ticket{Doc: d.ID, Secret: d.Secret, Peer: d.Peer, Network: d.Network, Private: d.Private, Internet: d.Internet,
		Encrypted: d.Encrypted, Link: d.Link, Others: d.Others}
	for _, id := range d.Heads {
		t.Heads = append(t.Heads, id)
	}
	return t, err
}

// HideTickets replaces possible tickets and ticket fragments in text with "p2pdoc…". Tickets
// are secret: use it for errors and logs that quote user input.
func HideTickets(text string) string { return ticket.Document.Hide(text) }

// HoldsTicket reports whether text may contain a ticket.
func HoldsTicket(text string) bool { return HideTickets(text) != text }
