package store

import (
	"context"
	"errors"
	"fmt"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Held is a ticket that was opened here while its issuer was away. A document has at most one.
type Held struct {
	Role   commit.Role // that this node had without it
	Ticket string      // "" once the issuer has refused it
}

// heldKey is among the keys of offers, so that Purge removes it with them.
func heldKey(doc commit.ID) ds.Key { return key(ticketsPrefix, doc.String(), "held") }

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
