package store

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// RestoreTickets copies a document's offers and held ticket from another store. One that is here stays, but an
// offer that was redeemed on either side is redeemed afterwards. A copied offer that is unused is cancelled.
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
			value, _ := cancelled(e)
			err = s.putDurably(ctx, k, value)
		}
		if err != nil {
			return fmt.Errorf("store ticket of %s: %w", doc, err)
		}
	}
	return nil
}

// CancelOffers cancels the unused offers of all documents.
func (s *Store) CancelOffers(ctx context.Context) error {
	for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: ticketsPrefix}) {
		if value, changed := cancelled(e); err == nil && changed {
			err = s.putDurably(ctx, ds.RawKey(e.Key), value)
		}
		if err != nil {
			return fmt.Errorf("cancel tickets: %w", err)
		}
	}
	return nil
}

// cancelled returns the value that a ticket's record of a backup must have here. An offer that is unused there may have
// been used or withdrawn since, and no commit tells which, so it expires.
func cancelled(e query.Entry) (value []byte, changed bool) {
	o, err := decodeOffer(e.Value)
	if err != nil || path.Base(e.Key) == heldName || o.RedeemedBy != nil || o.Expires.Unix() == 0 {
		return e.Value, false
	}
	o.Expires = time.Unix(0, 0)
	return o.encode(), true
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
