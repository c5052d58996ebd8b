package store

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// ExactBaseSize returns the size of a log's base in bytes. Unlike Tip.BaseSize it reads the last part.
func (s *Store) ExactBaseSize(ctx context.Context, doc commit.ID, t Tip) (int64, error) {
	if t.BaseParts == 0 {
		return 0, nil
	}
	last, err := s.ds.Get(ctx, key(baseKey(doc, t.First), fmt.Sprintf("%03x", t.BaseParts-1)))
	if err != nil {
		return 0, fmt.Errorf("read base of %s: %w", doc, err)
	}
	return int64(t.BaseParts-1)*batchSizeMax + int64(len(last)), nil
}
