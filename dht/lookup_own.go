package dht

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// Provided tells whether this node provides c, and when the network was told so last; the time is zero
// until it has been.
func (d *DHT) Provided(ctx context.Context, c cid.Cid) (at time.Time, ordered bool, err error) {
	d, k := d.primary(), keyspace.Of(c.Hash())
	value, err := d.journal.store.Get(ctx, doneKey(k))
	if err == nil {
		e, err := decodeDone(doneKey(k).String(), value)
		return e.at, true, err
	}
	if errors.Is(err, ds.ErrNotFound) {
		ordered, err = d.journal.store.Has(ctx, todoKey(k))
	}
	if err != nil {
		return time.Time{}, false, fmt.Errorf("look up what is provided: %w", err)
	}
	return time.Time{}, ordered, nil
}
