package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// purgedKeysMax is how many keys a purge deletes in one write. Small documents share it, since each write syncs the disk.
const purgedKeysMax = 512

// Forget atomically removes documents from Names and adds them to Forgotten.
func (s *Store) Forget(ctx context.Context, docs ...commit.ID) error {
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
	for _, doc := range docs {
		err = errors.Join(
			b.Put(ctx, key(forgottenPrefix, doc.String()), nil),
			b.Delete(ctx, key(docsPrefix, doc.String())),
			b.Delete(ctx, key(privatePrefix, doc.String())),
			b.Delete(ctx, key(workspacesPrefix, doc.String())),
			b.Delete(ctx, key(arrivingPrefix, doc.String())),
			b.Delete(ctx, key(tipsPrefix, doc.String())))
		if err != nil {
			return err
		}
	}
	if err := b.Commit(ctx); err != nil {
		return err
	}

	for _, doc := range docs {
		s.notify(AttachmentChange{Doc: doc, Replace: true, Members: true, Forgotten: true})
	}
	return nil
}

// An Eraser is a datastore in whose files deleted values linger.
type Eraser interface {
	// Erase removes all keys that begin with one of the prefixes, and their bytes from the disk.
	// If it is interrupted, the most recently written keys are still there, or the datastore completes it later.
	Erase(ctx context.Context, prefixes []string) error
}

// Purge removes the keys of forgotten documents, and with an Eraser their bytes, in one erasure. Before each batch it calls
// proceed, and stops at its error. It returns the documents that have left Forgotten: one that cannot be read stops no other.
func (s *Store) Purge(ctx context.Context, docs []commit.ID, eraser Eraser, proceed func() error) (purged []commit.ID, _ error) {
	var keys []ds.Key
	var unread error
	for i, doc := range docs {
		if more, err := s.keysOf(ctx, doc, eraser != nil); err != nil {
			unread = cmp.Or(unread, fmt.Errorf("remove document %s: %w", doc, err))
		} else {
			keys, purged = append(keys, more...), append(purged, doc)
		}
		if len(keys) < purgedKeysMax/2 && i < len(docs)-1 {
			continue
		}

		for part := range slices.Chunk(keys, purgedKeysMax) {
			if err := proceed(); err != nil {
				return nil, err
			}
			if err := s.deleteKeys(ctx, part); err != nil {
				return nil, fmt.Errorf("remove forgotten documents: %w", err)
			}
		}
		keys = nil
	}

	if err := s.endPurge(ctx, purged, eraser); err != nil {
		return nil, fmt.Errorf("erase forgotten documents: %w", err)
	}
	return purged, unread
}

// prefixesOf returns the beginnings of a document's keys.
func prefixesOf(doc commit.ID) (prefixes []string) {
	for _, p := range []string{logPrefix, earlierTipsPrefix, checkpointsPrefix, clonedPrefix, unfetchedPrefix, trashPrefix, basesPrefix, snapshotsPrefix, ticketsPrefix, rescuesPrefix, cutsPrefix, tipsPrefix, docsPrefix, privatePrefix, attachmentsPrefix, checksumsPrefix, derivedPrefix} {
		prefixes = append(prefixes, key(p, doc.String()).String())
	}
	return prefixes
}

// keysOf lists the keys of a document's commits in the index, and then all others, unless an Eraser removes those by their
// prefixes. They are listed once: a query for each batch would pass over the tombstones of all earlier ones.
func (s *Store) keysOf(ctx context.Context, doc commit.ID, hasEraser bool) (keys []ds.Key, _ error) {
	for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: key(logPrefix, doc.String()).String()}) {
		if err != nil {
			return nil, err
		}
		if c, err := commit.Block(e.Value); err == nil {
			id, _ := commit.IDOf(c.Cid())
			keys = append(keys, key(commitsPrefix, id.String()))
		}
	}
	if hasEraser {
		return keys, nil
	}

	keys = append(keys, key(snapshotsPrefix, doc.String()), key(cutsPrefix, doc.String()), key(checksumsPrefix, doc.String()))
	for _, p := range prefixesOf(doc) {
		for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: p, KeysOnly: true}) {
			if err != nil {
				return nil, err
			}
			keys = append(keys, ds.RawKey(e.Key))
		}
	}
	return keys, nil
}

// endPurge removes the notes that the purges are pending. They go last, so that an interrupted one is resumed.
func (s *Store) endPurge(ctx context.Context, docs []commit.ID, eraser Eraser) error {
	var notes []ds.Key
	var prefixes []string
	for _, doc := range docs {
		note := key(forgottenPrefix, doc.String())
		notes, prefixes = append(notes, note), append(append(prefixes, prefixesOf(doc)...), note.String())
	}
	if len(docs) == 0 {
		return nil
	}
	if eraser == nil {
		return s.deleteKeys(ctx, notes)
	}

	// Written again, the notes are the last to go.
	if err := s.inBatch(ctx, notes, func(b ds.Batch, k ds.Key) error { return b.Put(ctx, k, nil) }); err != nil {
		return err
	}
	return eraser.Erase(ctx, prefixes)
}

func (s *Store) deleteKeys(ctx context.Context, keys []ds.Key) error {
	return s.inBatch(ctx, keys, func(b ds.Batch, k ds.Key) error { return b.Delete(ctx, k) })
}

// inBatch changes keys in one write.
func (s *Store) inBatch(ctx context.Context, keys []ds.Key, change func(ds.Batch, ds.Key) error) error {
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
	for _, k := range keys {
		if err := change(b, k); err != nil {
			return err
		}
	}
	return b.Commit(ctx)
}

// Forgotten returns the documents that still need a Purge.
func (s *Store) Forgotten(ctx context.Context) (docs []commit.ID, err error) {
	err = s.list(ctx, query.Query{Prefix: forgottenPrefix, KeysOnly: true}, func(doc commit.ID, _ []byte) { docs = append(docs, doc) })
	if err != nil {
		return nil, fmt.Errorf("list forgotten documents: %w", err)
	}
	return docs, nil
}
