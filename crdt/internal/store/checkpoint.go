package store

import (
	"context"
	"fmt"

	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

const checkpointsPrefix = "/crdt/checkpoints"

// PutCheckpoints stores former heads of a history that is written at once, and so gets no marks.
func (s *Store) PutCheckpoints(ctx context.Context, doc commit.ID, heads []crdt.Head) error {
	for _, h := range heads {
		if err := s.ds.Put(ctx, key(checkpointsPrefix, doc.String(), h.ID.String()), h.Signature[:]); err != nil {
			return fmt.Errorf("store checkpoints of %s: %w", doc, err)
		}
	}
	return nil
}

// Checkpoints returns the signatures that PutCheckpoints has stored. Their commits may have been compacted since.
func (s *Store) Checkpoints(ctx context.Context, doc commit.ID) (map[commit.ID]*commit.Signature, error) {
	all := make(map[commit.ID]*commit.Signature)
	err := s.list(ctx, query.Query{Prefix: key(checkpointsPrefix, doc.String()).String()}, func(id commit.ID, value []byte) {
		if len(value) == len(commit.Signature{}) {
			all[id] = new(commit.Signature(value))
		}
	})
	if err != nil {
		return nil, fmt.Errorf("read checkpoints of %s: %w", doc, err)
	}
	return all, nil
}
