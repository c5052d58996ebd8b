package store

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// ErrNoOffer means that no ticket with a secret was issued here.
var ErrNoOffer = errors.New("no such ticket")

// Offer is the role that a ticket issued here grants to the first author to redeem it.
type Offer struct {
	Secret     [32]byte // only its hash is stored
	Role       commit.Role
	Expires    time.Time
	RedeemedBy *commit.Author // nil while it is unused
	// Revocations is how many a private document had when the ticket was issued. A further one cancels the ticket.
	Revocations uint32
}

func offerKey(doc commit.ID, secret [32]byte) ds.Key {
	hash := sha256.Sum256(secret[:])
	return key(ticketsPrefix, doc.String(), hex.EncodeToString(hash[:]))
}

// encode returns the role (1 byte), the expiry (Unix seconds, 8 bytes, big-endian) and, once the
// offer is redeemed, the author (32 bytes). Revocations follow (4 bytes, big-endian) unless they are zero.
func (o *Offer) encode() []byte {
	b := binary.BigEndian.AppendUint64([]byte{byte(o.Role)}, uint64(o.Expires.Unix()))
	if o.RedeemedBy != nil {
		b = append(b, o.RedeemedBy[:]...)
	}
	if o.Revocations > 0 {
		b = binary.BigEndian.AppendUint32(b, o.Revocations)
	}
	return b
}

// PutOffer writes an offer. Append writes one atomically with commits.
func (s *Store) PutOffer(ctx context.Context, doc commit.ID, o Offer) error {
	if err := s.ds.Put(ctx, offerKey(doc, o.Secret), o.encode()); err != nil {
		return fmt.Errorf("store ticket of %s: %w", doc, err)
	}
	return nil
}

// Offer returns the offer with this secret, or ErrNoOffer.
func (s *Store) Offer(ctx context.Context, doc commit.ID, secret [32]byte) (Offer, error) {
	b, err := s.ds.Get(ctx, offerKey(doc, secret))
	if errors.Is(err, ds.ErrNotFound) {
		return Offer{}, ErrNoOffer
	}
	if err != nil {
		return Offer{}, fmt.Errorf("read ticket of %s: %w", doc, err)
	}
	o, err := decodeOffer(b)
	o.Secret = secret
	return o, err
}

func decodeOffer(b []byte) (Offer, error) {
	var revocations uint32
	if n := len(b) - 4; n == 9 || n == 9+len(commit.Author{}) {
		b, revocations = b[:n], binary.BigEndian.Uint32(b[n:])
	}
	if len(b) != 9 && len(b) != 9+len(commit.Author{}) {
		return Offer{}, fmt.Errorf("decode ticket: %w", ErrDamaged)
	}
	o := Offer{Role: commit.Role(b[0]), Expires: time.Unix(int64(binary.BigEndian.Uint64(b[1:])), 0), Revocations: revocations}
	if len(b) > 9 {
		o.RedeemedBy = (*commit.Author)(b[9:])
	}
	return o, nil
}

// Held is a ticket that was opened here while its issuer was away. A document has at most one.
type Held struct {
	Role   commit.Role // that this node had without it
	Ticket string      // "" once the issuer has refused it
}

const heldName = "held"

// heldKey is among the keys of offers, so that Purge removes it with them.
func heldKey(doc commit.ID) ds.Key { return key(ticketsPrefix, doc.String(), heldName) }

// SetHeld writes a document's held ticket: the role (1 byte), then the text. Nil removes it.
func (s *Store) SetHeld(ctx context.Context, doc commit.ID, h *Held) (err error) {
	if h == nil {
		err = s.ds.Delete(ctx, heldKey(doc))
	} else {
		err = s.ds.Put(ctx, heldKey(doc), append([]byte{byte(h.Role)}, h.Ticket...))
	}
	if err != nil {
		return fmt.Errorf("write held ticket of %s: %w", doc, err)
	}
	return nil
}

// Held returns a document's held ticket, or nil.
func (s *Store) Held(ctx context.Context, doc commit.ID) (*Held, error) {
	b, err := s.ds.Get(ctx, heldKey(doc))
	if errors.Is(err, ds.ErrNotFound) {
		return nil, nil
	}
	if err == nil && len(b) == 0 {
		err = ErrDamaged
	}
	if err != nil {
		return nil, fmt.Errorf("read held ticket of %s: %w", doc, err)
	}
	return &Held{Role: commit.Role(b[0]), Ticket: string(b[1:])}, nil
}
