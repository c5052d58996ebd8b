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

// Provided reports whether this node provides c, and when its provider record was last
// published; the time is zero before that.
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
		return time.Time{}, false, fmt.Errorf("read provider journal: %w", err)
	}
	return time.Time{}, ordered, nil
}
