package replica

import (
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Limits on tickets.
const (
	ticketSizeMax  = 2 << 10 // bytes
	ticketAddrsMax = 8
	// TicketLife is how long a ticket makes somebody a member.
	TicketLife = 7 * 24 * time.Hour
)

const ticketMark = "p2pdoc"

// Errors of tickets.
var (
	// ErrTicket means a text that is no ticket.
	ErrTicket = errors.New("not a ticket")
	// ErrRedeemed means a ticket that somebody else has used, or that is too old.
	ErrRedeemed = errors.New("ticket is not valid any more")
)

// Ticket is what somebody needs to take part in a document: its ID, where it is, and maybe a
// secret, by which the first one who comes gets a role.
type Ticket struct {
	Doc    commit.ID
	Peer   peer.AddrInfo
	Secret *[32]byte // or nil: the role is there already, or reading is all

	// Network is the name of the issuer's network; empty: unknown, as in tickets of earlier releases.
	Network string
	// Private means that the issuer's network has a key.
	Private bool
	// Internet means that the members meet through the public IPFS network. Earlier releases refuse such a ticket.
	Internet bool
}

// clone returns a ticket that shares no memory with t, without empty addresses.
func (t Ticket) clone() Ticket {
	c := t
	c.Peer.Addrs = nil
	for _, a := range t.Peer.Addrs {
		if len(a) > 0 {
			c.Peer.Addrs = append(c.Peer.Addrs, slices.Clone(a))
		}
	}
	if t.Secret != nil {
		c.Secret = new(*t.Secret)
	}
	return c
}

var ticketText = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// String is the ticket as text: "p2pdoc", and in base32 its bytes: version 1, document (32),
// 0, or 1 and the secret (32), the length of the peer's ID, that ID, and of each address its
// length and bytes. Lengths are unsigned varints.
func (t Ticket) String() string {
	b := append([]byte{1}, t.Doc[:]...)
	if t.Secret == nil {
		b = append(b, 0)
	} else {
		b = append(append(b, 1), t.Secret[:]...)
	}
	b = append(binary.AppendUvarint(b, uint64(len(t.Peer.ID))), t.Peer.ID...)
	for _, a := range t.Peer.Addrs[:min(len(t.Peer.Addrs), ticketAddrsMax)] {
		b = append(binary.AppendUvarint(b, uint64(len(a.Bytes()))), a.Bytes()...)
	}
	return ticketMark + ticketText.EncodeToString(b)
}

// ParseTicket reads a ticket. Blanks and new lines in it, which mail programs make, do not count. Errors do not
// quote it.
func ParseTicket(text string) (t Ticket, err error) {
	fail := func(err error) (Ticket, error) { return Ticket{}, fmt.Errorf("read ticket: %w: %w", ErrTicket, err) }
	code, ok := strings.CutPrefix(strings.Join(strings.Fields(text), ""), ticketMark)
	if !ok || len(code) > ticketSizeMax {
		return fail(fmt.Errorf("it does not begin with %s, or is too long", ticketMark))
	}
	b, err := ticketText.DecodeString(code)
	if err != nil {
		return fail(err)
	}
	if len(b) < 34 || b[0] != 1 || b[33] > 1 || len(b) < 34+32*int(b[33]) {
		return fail(fmt.Errorf("%d bytes", len(b)))
	}
	copy(t.Doc[:], b[1:])
	secret := b[33] == 1
	if b = b[34:]; secret {
		t.Secret = (*[32]byte)(b)
		b = b[32:]
	}
	id, b, ok := cut(b)
	if !ok {
		return fail(errors.New("truncated"))
	}
	if t.Peer.ID, err = peer.IDFromBytes(id); err != nil {
		return fail(err)
	}
	for len(b) > 0 {
		var raw []byte
		if raw, b, ok = cut(b); !ok || len(t.Peer.Addrs) == ticketAddrsMax {
			return fail(errors.New("truncated"))
		}
		a, err := ma.NewMultiaddrBytes(raw)
		if err != nil {
			return fail(err)
		}
		t.Peer.Addrs = append(t.Peer.Addrs, a)
	}
	return t, nil
}

// cut takes a length and so many bytes.
func cut(b []byte) (data, rest []byte, ok bool) {
	n, size := binary.Uvarint(b)
	if size <= 0 || n > uint64(len(b)-size) {
		return nil, nil, false
	}
	return b[size : size+int(n)], b[size+int(n):], true
}
