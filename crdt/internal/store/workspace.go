package store

import (
	"context"
	"fmt"

	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	workspacesPrefix = "/crdt/workspaces" // /<doc>: empty; the document is the index of a workspace
	arrivingPrefix   = "/crdt/arriving"   // /<doc>: empty; its first fetch has not ended
	unfetchedPrefix  = "/crdt/unfetched"  // /<index>/…: records of release 0.6.0, which are only erased
)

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

// Arriving returns the documents that were created as arriving, and have not had SetArrived.
func (s *Store) Arriving(ctx context.Context) (map[commit.ID]bool, error) {
	ids := make(map[commit.ID]bool)
	if err := s.list(ctx, query.Query{Prefix: arrivingPrefix, KeysOnly: true}, func(id commit.ID, _ []byte) { ids[id] = true }); err != nil {
		return nil, fmt.Errorf("list arriving documents: %w", err)
	}
	return ids, nil
}

// SetArrived records that the first fetch of a document has ended.
func (s *Store) SetArrived(ctx context.Context, doc commit.ID) error {
	if err := s.ds.Delete(ctx, key(arrivingPrefix, doc.String())); err != nil {
		return fmt.Errorf("record arrival of %s: %w", doc, err)
	}
	return nil
}
