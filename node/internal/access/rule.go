package access

// A Reader is a party that a block, or its CID, may reach. The zero Reader has no rights of its own.
type Reader uint8

// The readers.
const (
	// Peer is a peer of the node's network.
	Peer Reader = iota
	// Outsider is a peer that was met through the public network.
	Outsider
	// Visitor is a client of the gateway or of Kubo's RPC.
	Visitor
	// PublicPin is the owner's pin, which will show to everyone what it reads.
	PublicPin
	// Announcement is a provider record, which tells everyone that this node has the block.
	Announcement
	// Request is a want or a search, which tells everyone the CID.
	Request
	// Owner is the node's user or program, and a private pin.
	Owner
)

// A Proof is what a peer has proven about a block.
type Proof uint8

// The proofs. A peer may have several.
const (
	// OfShare is a valid ticket of a share of this node that reaches the block.
	OfShare Proof = 1 << iota
	// OfOrigin is the valid ticket that the block's label names, or membership for the attachment that it names.
	OfOrigin
)

// roots is all that keeps or names a block, besides its label.
type roots struct {
	public  bool // a pin or a public share reaches it
	copy    bool // a public source has sent the same bytes
	written bool // a client has stored the same bytes, and may be about to pin them
	ticket  bool // it is the root of a ticket that needs proof
	missing bool // it is not stored
}

// allows is the one rule of access. The first row that fits decides:
//
//	label       roots        Peer   Outsider  Visitor, PublicPin  Announcement  Request
//	any         public       yes    proof     yes                 yes           yes
//	Unlabelled               yes    proof     yes                 yes           yes, but no ticket's root
//	any         copy         yes    proof     yes                 no            as below
//	any         written      proof  proof     yes                 no            as below
//	Withheld                 proof  proof     no                  no            yes, but no ticket's root
//	any other                proof  proof     no                  no            no
//
// The Owner sees everything. A missing block would have to be requested, so it is also hidden where a Request is refused.
//
// A ticket of this node opens all blocks below its root. A received ticket or an attachment opens only those that came
// by it: its author has chosen the links, and could otherwise reach any private block whose CID it knows.
func allows(label Label, r roots, reader Reader, proof Proof) bool {
	if reader == Owner {
		return true
	}

	hasScope := label.Origin == Ticket || label.Origin == Attachment
	proven := proof&OfShare != 0 || (hasScope && proof&OfOrigin != 0)
	if proven && (reader == Peer || reader == Outsider) {
		return true
	}

	unlabelled := label.Origin == Unlabelled
	mayBeNamed := r.public || (!r.ticket && (unlabelled || label.Origin == Withheld))
	if r.missing && !mayBeNamed {
		return false
	}

	public := r.public || unlabelled
	switch reader {
	case Peer:
		return public || r.copy
	case Visitor, PublicPin:
		return public || r.copy || r.written
	case Announcement:
		return public
	case Request:
		return mayBeNamed
	default:
		return false
	}
}
