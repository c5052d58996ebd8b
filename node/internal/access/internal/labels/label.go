package labels

import (
	"bytes"
	"crypto/sha256"

	"github.com/ipfs/go-cid"
)

// An Origin says how a private block has come here. The zero Origin is private, so a forgotten one hides its block.
type Origin uint8

// The origins.
const (
	// Added is a block of a share, an attachment or a private pin that was made here.
	Added Origin = iota
	// Ticket is a block that came by a received ticket.
	Ticket
	// Attachment is a block of a document's attachment.
	Attachment
	// Withheld is a cached block that a restore has found without a root, or that only a private DAG keeps. Its share may
	// have been withdrawn, but its CID is no secret.
	Withheld
	// Archived is a block that a restore has found in a CAR file of no repo.
	Archived
	// Doubted is a block whose label a rollback or a restore has lost. It may be a share's, or a public one.
	Doubted
	// Unlabelled is a block without a label: a public one.
	Unlabelled
)

// A Scope identifies a ticket or an attachment. It is the start of a hash.
type Scope [16]byte

// A Label is the origin of a block.
type Label struct {
	Origin Origin
	Scope  Scope // zero unless the origin is Ticket or Attachment
}

// attachmentPrefix begins the Scope of an attachment. The rest is 96 bits of a hash of its root.
const attachmentPrefix = "blob"

// AttachmentScope returns the Scope of a document's attachment.
func AttachmentScope(root cid.Cid) (s Scope) {
	digest := sha256.Sum256(append([]byte("p2pnode attachment scope\x00"), root.KeyString()...))
	copy(s[copy(s[:], attachmentPrefix):], digest[:])
	return s
}

// Label returns the label of the blocks that come by a ticket or an attachment. It also decodes a stored label.
func (s Scope) Label() Label {
	for _, origin := range [...]Origin{Added, Withheld, Archived, Doubted, Unlabelled} {
		if label := (Label{Origin: origin}); label.encode() == s {
			return label
		}
	}
	if bytes.HasPrefix(s[:], []byte(attachmentPrefix)) {
		return Label{Attachment, s}
	}
	return Label{Ticket, s}
}

// encode returns the 16 bytes of a label on disk: its Scope, or a value that no hash has.
func (l Label) encode() Scope {
	switch l.Origin {
	case Withheld:
		return Scope{1}
	case Archived:
		return Scope{2}
	case Doubted:
		return Scope{3}
	case Unlabelled:
		return Scope{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	}
	return l.Scope
}

// Heir returns the label that the missing links of a block get. A doubted block acts as one that was added here.
func (l Label) Heir() Label {
	if l.Origin == Doubted {
		return Label{Origin: Added}
	}
	return l
}

func (l Label) isOwn() bool { return l.Heir().Origin == Added }

func (l Label) isNone() bool { return l.Origin == Unlabelled }

func none() Label { return Label{Origin: Unlabelled} }
