package store

import (
	"context"
	"errors"
	"fmt"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// RestoreTickets copies a document's offers and held ticket from another store. One that is here stays, but an
// offer that was redeemed on either side is redeemed afterwards.
func (s *Store) RestoreTickets(ctx context.Context, doc commit.ID, from *Store) error {
	results, err := from.ds.Query(ctx, query.Query{Prefix: key(ticketsPrefix, doc.String()).String()})
	if err != nil {
		return fmt.Errorf("read tickets of %s: %w", doc, err)
	}
	defer results.Close()
	entries, err := results.Rest()
	if err != nil {
		return fmt.Errorf("read tickets of %s: %w", doc, err)
	}
	for _, e := range entries {
		k := ds.RawKey(e.Key)
		here, err := s.ds.Get(ctx, k)
		redeemedThere := err == nil && k != heldKey(doc) && len(e.Value) > len(here) // see Offer.encode
		if redeemedThere || errors.Is(err, ds.ErrNotFound) {
			err = s.putDurably(ctx, k, e.Value)
		}
		if err != nil {
			return fmt.Errorf("store ticket of %s: %w", doc, err)
		}
	}
	return nil
}

const clonedPrefix = "/crdt/cloned"

// SetCloned records that a document was restored together with another device's key.
func (s *Store) SetCloned(ctx context.Context, doc commit.ID) error {
	return s.putDurably(ctx, key(clonedPrefix, doc.String(), "key"), nil)
}

// Cloned reports whether SetCloned was called.
func (s *Store) Cloned(ctx context.Context, doc commit.ID) (bool, error) {
	return s.ds.Has(ctx, key(clonedPrefix, doc.String(), "key"))
}
