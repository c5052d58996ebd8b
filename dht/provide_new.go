package dht

import (
	"context"
	"fmt"

	"github.com/ipfs/go-cid"
)

// ProvideNew is like Provide but skips CIDs already in the journal, so calling it at each start
// republishes nothing.
func (d *DHT) ProvideNew(ctx context.Context, cids ...cid.Cid) error {
	for _, d := range d.all() {
		missing, err := d.journal.missing(ctx, hashesOf(cids))
		if err != nil {
			return fmt.Errorf("read provider journal: %w", err)
		}
		if err := d.journal.add(ctx, missing); err != nil {
			return fmt.Errorf("journal %d provided CIDs: %w", len(missing), err)
		}
		if len(missing) > 0 {
			d.fresh.add(missing)
		}
	}
	return nil
}
