package commit

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

const (
	cardPurpose    = "p2pnode/crdt/card/2\x00"
	wrapKeyPurpose = "p2pnode/crdt/x25519/2"
	cardPrefix     = "p2pcard"
	// cardSize is the size of a Card in bytes: its fields in their order.
	cardSize = len(Author{}) + 32 + len(Person{}) + len(Signature{})
)

// Person labels the devices of one member. By convention it is the Author of that member's first device.
type Person [32]byte

func (p Person) String() string { return Author(p).String() }

// Card is a device's contact card: all that a manager needs to invite it to a private document. It holds no secret.
type Card struct {
	Device    Author
	WrapKey   [32]byte // X25519; epoch keys are encrypted to it
	Person    Person
	Signature Signature // by Device
}

// NewCard returns the card of the device with this key. The zero person stands for a new one, named after the device.
func NewCard(key ed25519.PrivateKey, person Person) Card {
	c := Card{Device: AuthorOf(key), WrapKey: [32]byte(WrapKeyOf(key).PublicKey().Bytes()), Person: person}
	if person == (Person{}) {
		c.Person = Person(c.Device)
	}
	c.Signature = *sign(key, c.message())
	return c
}

// WrapKeyOf derives a device's X25519 key from its signing key, so that one secret is all that needs a backup.
func WrapKeyOf(key ed25519.PrivateKey) *ecdh.PrivateKey {
	scalar, err := hkdf.Key(sha256.New, key.Seed(), nil, wrapKeyPurpose, 32)
	if err != nil {
		panic(err) // the length is valid
	}
	private, err := ecdh.X25519().NewPrivateKey(scalar)
	if err != nil {
		panic(err) // any 32 bytes are a key
	}
	return private
}

func (c Card) message() []byte {
	return slices.Concat([]byte(cardPurpose), c.Device[:], c.WrapKey[:], c.Person[:])
}

// Verify checks that the device has signed the card, and that keys can be encrypted to it.
func (c Card) Verify() error {
	// Zero means "none" in a Revocation, so no removal could name such a member. The zero key has signatures too.
	if c.Device == (Author{}) || c.Person == (Person{}) {
		return fmt.Errorf("contact card of %s: its device or person is zero: %w", c.Device, ErrMalformed)
	}
	if !verify(c.Device, c.message(), &c.Signature) {
		return fmt.Errorf("contact card of %s: bad signature: %w", c.Device, ErrMalformed)
	}
	if hasLowOrder(c.WrapKey) {
		return fmt.Errorf("contact card of %s: its X25519 key has low order: %w", c.Device, ErrMalformed)
	}
	return nil
}

// hasLowOrder reports whether X25519 with this point yields zero, which HPKE refuses. One such card would stop every
// rotation. The points are 0, 1, the two of order 8, p-1, p and p+1; X25519 ignores the top bit.
func hasLowOrder(point [32]byte) bool {
	point[31] &= 0x7f
	switch hex.EncodeToString(point[:]) {
	case "0000000000000000000000000000000000000000000000000000000000000000",
		"0100000000000000000000000000000000000000000000000000000000000000",
		"e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b800",
		"5f9c95bca3508c24b1d0b1559c83ef5b04445cc4581c8e86d8224eddd09f1157",
		"ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
		"edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
		"eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f":
		return true
	}
	return false
}

func (c Card) append(b []byte) []byte {
	return append(append(append(append(b, c.Device[:]...), c.WrapKey[:]...), c.Person[:]...), c.Signature[:]...)
}

// cardOf decodes cardSize bytes. Fewer leave the rest zero.
func cardOf(b []byte) (c Card) {
	b = b[copy(c.Device[:], b):]
	b = b[copy(c.WrapKey[:], b):]
	b = b[copy(c.Person[:], b):]
	copy(c.Signature[:], b)
	return c
}

// String returns the card as one word: "p2pcard" and its bytes in lower-case base32.
func (c Card) String() string {
	return cardPrefix + strings.ToLower(base32.StdEncoding.EncodeToString(c.append(nil)))
}

// ParseCard parses and verifies the text of a card. It ignores case and white space, such as a mail's line breaks.
func ParseCard(text string) (Card, error) {
	word, ok := strings.CutPrefix(strings.ToLower(strings.Join(strings.Fields(text), "")), cardPrefix)
	if !ok {
		return Card{}, fmt.Errorf("read contact card: it does not begin with %q: %w", cardPrefix, ErrMalformed)
	}
	data, err := base32.StdEncoding.DecodeString(strings.ToUpper(word))
	if err != nil || len(data) != cardSize {
		return Card{}, fmt.Errorf("read contact card: it is cut off or mistyped; copy it again: %w", ErrMalformed)
	}
	c := cardOf(data)
	if c.Verify() != nil {
		return Card{}, fmt.Errorf("read contact card: it is mistyped or forged; copy it again: %w", ErrMalformed)
	}
	return c, nil
}
