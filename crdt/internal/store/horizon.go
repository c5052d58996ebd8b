package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// These keys sort after a document's bases, so Sweep leaves them.
//
//	/crdt/bases/<doc>/next       Horizon: its ID (32 bytes), Unix milliseconds (8, big-endian)
//	/crdt/bases/<doc>/replacing  empty: the index of commits may point into an unfinished Replace
func horizonKey(doc commit.ID) ds.Key   { return key(basesPrefix, doc.String(), "next") }
func replacingKey(doc commit.ID) ds.Key { return key(basesPrefix, doc.String(), "replacing") }

// Horizon is a horizon of a private document whose history is still stored.
type Horizon struct {
	At   commit.ID
	Seen time.Time // when this node saw it in effect
}

// Horizon returns the record of PutHorizon. It is zero if that is missing or unreadable, which only restarts the wait.
func (s *Store) Horizon(ctx context.Context, doc commit.ID) (Horizon, error) {
	b, err := s.ds.Get(ctx, horizonKey(doc))
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return Horizon{}, fmt.Errorf("read horizon of %s: %w", doc, err)
	}
	if len(b) != len(commit.ID{})+8 {
		return Horizon{}, nil
	}
	return Horizon{commit.ID(b), time.UnixMilli(int64(binary.BigEndian.Uint64(b[len(commit.ID{}):])))}, nil
}

// PutHorizon records the horizon at which a document is compacted next.
func (s *Store) PutHorizon(ctx context.Context, doc commit.ID, h Horizon) error {
	if err := s.putDurably(ctx, horizonKey(doc), binary.BigEndian.AppendUint64(h.At[:], uint64(h.Seen.UnixMilli()))); err != nil {
		return fmt.Errorf("record horizon of %s: %w", doc, err)
	}
	return nil
}

// Reindex points the index of commits at the log that ends at t again, if a Replace of a private document was
// interrupted: the new history may hold the same commits. The caller must be the log's writer.
func (s *Store) Reindex(ctx context.Context, doc commit.ID, t Tip) error {
	if _, err := s.ds.Get(ctx, replacingKey(doc)); errors.Is(err, ds.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	for first := t.First; first < t.End; first += deletesMax {
		b, err := s.ds.Batch(ctx)
		if err != nil {
			return err
		}
		err = s.walk(ctx, doc, first, min(t.End, first+deletesMax), func(n uint64, c block.Block) error {
			if id, ok := commit.IDOf(c.Cid()); ok {
				return b.Put(ctx, key(commitsPrefix, id.String()), binary.BigEndian.AppendUint64(doc[:], n))
			}
			return nil
		})
		if err != nil {
			return err
		}
		if err := b.Commit(ctx); err != nil {
			return err
		}
	}
	return s.ds.Delete(ctx, replacingKey(doc))
}
