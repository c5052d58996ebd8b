package store

import (
	"context"
	"fmt"

	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

const workspacesPrefix = "/crdt/workspaces" // /<doc>: empty; the document is the index of a workspace

// SetWorkspace records that a document is the index of a workspace. Its first commit says so too, so the record only
// spares a start the loading of all documents.
func (s *Store) SetWorkspace(ctx context.Context, index commit.ID) error {
	k := key(workspacesPrefix, index.String())
	has, err := s.ds.Has(ctx, k)
	if err == nil && !has {
		err = s.putDurably(ctx, k, nil)
	}
	if err != nil {
		return fmt.Errorf("record workspace %s: %w", index, err)
	}
	return nil
}

// Workspaces returns the documents that SetWorkspace has recorded. An earlier release may have forgotten some.
func (s *Store) Workspaces(ctx context.Context) (ids []commit.ID, _ error) {
	if err := s.list(ctx, query.Query{Prefix: workspacesPrefix, KeysOnly: true}, func(id commit.ID, _ []byte) { ids = append(ids, id) }); err != nil {
		return nil, fmt.Errorf("list workspaces: %w", err)
	}
	return ids, nil
}

// NoteMembers tells the watcher of attachments that a document's workspace has other members now.
func (s *Store) NoteMembers(doc commit.ID) { s.notify(AttachmentChange{Doc: doc, Members: true}) }
