package store

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// The key /crdt/confirmations/<doc> holds a Confirmation in JSON.
const confirmationsPrefix = "/crdt/confirmations"

// Confirmation is what a device has settled about its list of a private document's members.
type Confirmation struct {
	Restored bool     `json:"restored,omitempty"` // the list may be older than a removal
	Pulled   []string `json:"pulled,omitempty"`   // the devices that have sent all their commits since the restore
	Accepted []string `json:"accepted,omitempty"` // its own void revocations, which the user has confirmed
}

// Confirmations returns those of all documents that have one. A damaged one counts as a restore.
func (s *Store) Confirmations(ctx context.Context) (map[commit.ID]Confirmation, error) {
	all := make(map[commit.ID]Confirmation)
	err := s.list(ctx, query.Query{Prefix: confirmationsPrefix}, func(doc commit.ID, value []byte) {
		var c Confirmation
		if json.Unmarshal(value, &c) != nil {
			c = Confirmation{Restored: true}
		}
		all[doc] = c
	})
	if err != nil {
		return nil, fmt.Errorf("read the confirmations of members: %w", err)
	}
	return all, nil
}

// SetConfirmations stores those of some documents, atomically and durably. It deletes the empty ones.
func (s *Store) SetConfirmations(ctx context.Context, all map[commit.ID]Confirmation) error {
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
	for doc, c := range all {
		k := key(confirmationsPrefix, doc.String())
		if c.Restored || len(c.Accepted) > 0 {
			value, _ := json.Marshal(c) // strings and a bool
			err = b.Put(ctx, k, value)
		} else {
			err = b.Delete(ctx, k)
		}
		if err != nil {
			return err
		}
	}
	return b.Commit(ctx)
}
