package commit

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

const (
	// WrapSize is the size of an encrypted epoch key: HPKE's ephemeral key, the key and a tag.
	WrapSize = 80
	// AddrsSizeMax is the maximum size of a Grant's Addrs in bytes.
	AddrsSizeMax = 1024
	// RepeatNamesMax is the maximum length of a Repeat's Last. A device needs one name for each author, as a rule.
	RepeatNamesMax = 64

	amendmentPurpose = "p2pnode/crdt/amendment/2\x00"
)

// Control is the unencrypted part of a commit of a private document. A commit has at most one kind of control, which
// the first byte names; an empty control has none. Counts are minimal unsigned varints, and lists are sorted and free
// of duplicates:
//
//	1 blobs      count; for each: length, CID
//	2 keys       0, or 1, a new epoch and its claim; count; for each wrap: epoch, device, 80 bytes
//	3 amendment  after; count; for each grant: card, role, keeper; revocation; signature
//	4 horizon    the rest
//	5 repeat     the last edits that it repeats, and those that it leaves out (both as after)
//
//	after        count, 32 bytes each
//	keeper       0; 1 for a keeper; or 2 for a keeper with addresses, length, text
//	revocation   0; or 1 for a device or 2 for a person, 32 bytes, cut, cut's amendments (both as after)
//
// Only an edit has blobs, and it has no other control.
type Control struct {
	Blobs     [][]byte // roots of the attachments that the edit refers to
	Epoch     Digest   // of a new key, or zero
	Claim     Digest   // proves to the key's holders that the commit's author has the key of Epoch
	Wraps     []Wrap
	Amendment *Amendment
	Horizon   []byte // see package crdt
	Repeat    *Repeat
}

// The kinds of control.
const (
	controlBlobs = 1 + iota
	controlKeys
	controlAmendment
	controlHorizon
	controlRepeat
)

// Repeat gives void edits their effect again, in their own places. Its author had accepted them before it heard of the
// revocation that voids them.
type Repeat struct {
	// Last names the edits, at least one. Each stands for its ancestors by the same author too.
	Last []ID
	// Except names the edits that stay without effect, with all their ancestors.
	Except []ID
}

// Wrap gives an epoch's key to one device.
type Wrap struct {
	Epoch Digest
	To    Author
	Box   [WrapSize]byte
}

// Compare orders wraps by epoch and device.
func (w Wrap) Compare(o Wrap) int {
	return cmp.Or(bytes.Compare(w.Epoch[:], o.Epoch[:]), bytes.Compare(w.To[:], o.To[:]))
}

// Amendment changes the membership. Amendments link to each other and carry their own signatures, so they prove
// every role without the edits between them.
type Amendment struct {
	After      []ID    // the latest amendments among the commit's ancestors
	Grants     []Grant // by ascending device
	Revocation *Revocation
	Signature  Signature // see SignAmendment
}

// MakesOwner reports whether the amendment grants a device the role Owner.
func (a *Amendment) MakesOwner(device Author) bool {
	return slices.ContainsFunc(a.Grants, func(g Grant) bool { return g.Card.Device == device && g.Role == Owner })
}

// Grant gives a device a role.
type Grant struct {
	Card Card
	Role Role
	// Keeper marks a grant of Read that brings no keys: the device stores and forwards the document.
	Keeper bool
	// Addrs are a keeper's multiaddrs, separated by spaces: up to AddrsSizeMax bytes of printable ASCII. They are only
	// hints for dialing.
	Addrs string
}

// Revocation ends the grants of a device, or of all devices of a person.
type Revocation struct {
	Device Author // zero if Person is set
	Person Person
	// Cut is the version whose commits stay valid. Empty means all ancestors.
	Cut []ID
	// CutAmendments are the latest amendments in Cut.
	CutAmendments []ID
}

// Names reports whether the revocation is about the device with this card.
func (r *Revocation) Names(c Card) bool {
	if r.Person != (Person{}) {
		return r.Person == c.Person
	}
	return r.Device == c.Device
}

// Encode returns the bytes of a control that has one kind and sorted lists.
func (c *Control) Encode() []byte {
	switch {
	case len(c.Blobs) > 0:
		b := pack.AppendUint([]byte{controlBlobs}, len(c.Blobs))
		for _, root := range c.Blobs {
			b = pack.AppendSized(b, root)
		}
		return b
	case c.Amendment != nil:
		return c.Amendment.append([]byte{controlAmendment})
	case len(c.Horizon) > 0:
		return append([]byte{controlHorizon}, c.Horizon...)
	case c.Repeat != nil:
		return appendIDs(appendIDs([]byte{controlRepeat}, c.Repeat.Last), c.Repeat.Except)
	case c.Epoch == Digest{} && len(c.Wraps) == 0:
		return nil
	}
	b := []byte{controlKeys, 0}
	if c.Epoch != (Digest{}) {
		b = slices.Concat([]byte{controlKeys, 1}, c.Epoch[:], c.Claim[:])
	}
	b = pack.AppendUint(b, len(c.Wraps))
	for _, w := range c.Wraps {
		b = append(append(append(b, w.Epoch[:]...), w.To[:]...), w.Box[:]...)
	}
	return b
}

func (a *Amendment) append(b []byte) []byte {
	b = pack.AppendUint(appendIDs(b, a.After), len(a.Grants))
	for _, g := range a.Grants {
		switch b = append(g.Card.append(b), byte(g.Role)); {
		case !g.Keeper:
			b = append(b, 0)
		case g.Addrs == "":
			b = append(b, 1)
		default:
			b = pack.AppendSized(append(b, 2), []byte(g.Addrs))
		}
	}
	switch r := a.Revocation; {
	case r == nil:
		b = append(b, 0)
	case r.Person == Person{}:
		b = appendIDs(appendIDs(append(append(b, 1), r.Device[:]...), r.Cut), r.CutAmendments)
	default:
		b = appendIDs(appendIDs(append(append(b, 2), r.Person[:]...), r.Cut), r.CutAmendments)
	}
	return append(b, a.Signature[:]...)
}

func appendIDs(b []byte, ids []ID) []byte {
	b = pack.AppendUint(b, len(ids))
	for _, id := range ids {
		b = append(b, id[:]...)
	}
	return b
}

// ParseControl decodes the control of a commit of a private document. It verifies no signature.
func ParseControl(c *Commit) (*Control, error) {
	control, data := new(Control), c.Envelope.Control
	if len(data) == 0 {
		return control, nil
	}
	r := pack.NewReader(data[1:])
	switch data[0] {
	case controlBlobs:
		for range r.Count(2) {
			control.Blobs = append(control.Blobs, r.Sized())
		}
		ordered(r, control.Blobs, bytes.Compare)
	case controlKeys:
		control.readKeys(r)
	case controlAmendment:
		control.Amendment = readAmendment(r)
	case controlHorizon:
		control.Horizon = r.Bytes(r.Len())
	case controlRepeat:
		control.Repeat = readRepeat(r)
	}
	r.End()
	switch {
	case r.Err() != nil:
		return nil, fmt.Errorf("read control: %w: %w", ErrMalformed, r.Err())
	case !bytes.Equal(control.Encode(), data):
		return nil, fmt.Errorf("read control of kind %d: it is not canonical: %w", data[0], ErrMalformed)
	case c.Envelope.IsEdit() != (data[0] == controlBlobs):
		return nil, fmt.Errorf("read control of kind %d: edits and membership never share a commit: %w", data[0], ErrMalformed)
	case control.Repeat != nil && !c.Extended:
		return nil, fmt.Errorf("read a repeat: its commit lacks version %d: %w", versionExtended, ErrMalformed)
	case c.Gen == 1 && control.Amendment != nil && control.Amendment.MakesOwner(c.Author) == c.Envelope.Delegated:
		return nil, fmt.Errorf("read control of a first commit: version %d does not fit its author's role: %w", c.Envelope.version(), ErrMalformed)
	}
	return control, nil
}

func (c *Control) readKeys(r *pack.Reader) {
	if r.UpTo(1) == 1 {
		copy(c.Epoch[:], r.Bytes(len(c.Epoch)))
		copy(c.Claim[:], r.Bytes(len(c.Claim)))
	}
	for range r.Count(len(Digest{}) + len(Author{}) + WrapSize) {
		var w Wrap
		copy(w.Epoch[:], r.Bytes(len(w.Epoch)))
		copy(w.To[:], r.Bytes(len(w.To)))
		copy(w.Box[:], r.Bytes(len(w.Box)))
		c.Wraps = append(c.Wraps, w)
	}
	ordered(r, c.Wraps, Wrap.Compare)
}

func readRepeat(r *pack.Reader) *Repeat {
	x := &Repeat{Last: readIDs(r)}
	x.Except = readIDs(r)
	if len(x.Last) == 0 || len(x.Last) > RepeatNamesMax {
		r.Fail("a repeat of %d edits", len(x.Last))
	}
	return x
}

func readAmendment(r *pack.Reader) *Amendment {
	a := &Amendment{After: readIDs(r)}
	for range r.Count(cardSize + 2) {
		a.Grants = append(a.Grants, readGrant(r))
	}
	ordered(r, a.Grants, Grant.Compare)
	if kind := r.UpTo(2); kind > 0 {
		v := new(Revocation)
		if target := r.Bytes(len(v.Device)); kind == 1 {
			copy(v.Device[:], target)
		} else {
			copy(v.Person[:], target)
		}
		v.Cut = readIDs(r)
		v.CutAmendments = readIDs(r)
		if (len(v.Cut) == 0) != (len(v.CutAmendments) == 0) {
			r.Fail("a cut without its amendments")
		}
		a.Revocation = v
	} else if len(a.Grants) == 0 {
		r.Fail("an empty amendment")
	}
	copy(a.Signature[:], r.Bytes(len(a.Signature)))
	return a
}

func readGrant(r *pack.Reader) Grant {
	g := Grant{Card: cardOf(r.Bytes(cardSize)), Role: Role(r.UpTo(int(Recovery)))}
	keeper := r.UpTo(2)
	g.Keeper = keeper > 0
	if keeper == 2 {
		g.Addrs = string(r.Sized())
	}
	keeperNotReader := g.Keeper && g.Role != Read
	if g.Role == None || keeperNotReader {
		r.Fail("grant of role %s", g.Role)
	}
	if len(g.Addrs) > AddrsSizeMax || strings.ContainsFunc(g.Addrs, func(c rune) bool { return c < ' ' || c > '~' }) {
		r.Fail("a keeper's addresses are too long, or not printable")
	}
	return g
}

// Compare orders grants by device.
func (g Grant) Compare(o Grant) int { return bytes.Compare(g.Card.Device[:], o.Card.Device[:]) }

func readIDs(r *pack.Reader) []ID {
	ids := make([]ID, r.Count(len(ID{})))
	for i := range ids {
		copy(ids[i][:], r.Bytes(len(ID{})))
	}
	ordered(r, ids, ID.Compare)
	return ids
}

// ordered fails r unless the list is strictly ascending.
func ordered[T any](r *pack.Reader, list []T, compare func(T, T) int) {
	for i := 1; i < len(list); i++ {
		if compare(list[i-1], list[i]) >= 0 {
			r.Fail("a list is not in order")
			return
		}
	}
}

// SignAmendment makes a the control of c, and signs both. doc is the zero ID for the first commit.
func SignAmendment(key ed25519.PrivateKey, doc ID, c *Commit, a Amendment) {
	control := (&Control{Amendment: &a}).Encode()
	c.Envelope.Control = control
	copy(control[len(control)-len(a.Signature):], sign(key, amendmentMessage(doc, c))[:])
}

// VerifyAmendment checks the signatures of an amendment that ParseControl has read from c, and of its cards.
func VerifyAmendment(doc ID, c *Commit, a *Amendment) error {
	if c.Gen == 1 {
		doc = ID{}
	}
	if !verify(c.Author, amendmentMessage(doc, c), &a.Signature) {
		return fmt.Errorf("amendment by %s: bad signature: %w", c.Author, ErrMalformed)
	}
	for _, g := range a.Grants {
		if err := g.Card.Verify(); err != nil {
			return err
		}
	}
	return nil
}

// amendmentMessage covers all of the commit but the signature, so that an amendment cannot be moved to another commit.
func amendmentMessage(doc ID, c *Commit) []byte {
	unsigned, envelope := *c, *c.Envelope
	envelope.Control = envelope.Control[:len(envelope.Control)-len(Signature{})]
	unsigned.Envelope = &envelope
	digest := sha256.Sum256(unsigned.Header())
	return slices.Concat([]byte(amendmentPurpose), doc[:], digest[:])
}
