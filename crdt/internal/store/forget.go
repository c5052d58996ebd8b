package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Forget atomically removes a document from Names and adds it to Forgotten.
func (s *Store) Forget(ctx context.Context, doc commit.ID) error {
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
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
	if err := b.Commit(ctx); err != nil {
		return err
	}
	s.notify(AttachmentChange{Doc: doc, Replace: true, Members: true, Forgotten: true})
	return nil
}

// An Eraser is a datastore in whose files deleted values linger.
type Eraser interface {
	// Erase removes all keys that begin with one of the prefixes, and their bytes from the disk.
	// If it is interrupted, the most recently written keys are still there, or the datastore completes it later.
	Erase(ctx context.Context, prefixes []string) error
}

// Purge removes the keys of a forgotten document, and with an Eraser their bytes. Before each batch
// it calls proceed, and stops at its error; the document then stays in Forgotten.
func (s *Store) Purge(ctx context.Context, doc commit.ID, eraser Eraser, proceed func() error) error {
	var prefixes []string
	for _, p := range []string{logPrefix, earlierTipsPrefix, checkpointsPrefix, clonedPrefix, unfetchedPrefix, trashPrefix, basesPrefix, snapshotsPrefix, ticketsPrefix, rescuesPrefix, cutsPrefix, tipsPrefix, docsPrefix, privatePrefix, attachmentsPrefix, checksumsPrefix, derivedPrefix} {
		prefixes = append(prefixes, key(p, doc.String()).String())
	}

	// Keys are listed once: a query for each batch would pass over the tombstones of all earlier ones.
	keys := []ds.Key{key(snapshotsPrefix, doc.String()), key(cutsPrefix, doc.String()), key(checksumsPrefix, doc.String())}
	for _, p := range prefixes {
		for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: p, KeysOnly: true}) {
			if err != nil {
				return fmt.Errorf("remove document %s: %w", doc, err)
			}
			keys = append(keys, ds.RawKey(e.Key))
		}
	}

	for part := range slices.Chunk(keys, deletesMax) {
		if err := proceed(); err != nil {
			return err
		}
		if err := s.purgeKeys(ctx, part); err != nil {
			return fmt.Errorf("remove document %s: %w", doc, err)
		}
	}

	// The note that the purge is pending goes last, so that an interrupted one is resumed.
	pending := key(forgottenPrefix, doc.String())
	if eraser == nil {
		return s.ds.Delete(ctx, pending)
	}
	// Written again, the key is the last to go.
	if err := s.ds.Put(ctx, pending, nil); err != nil {
		return err
	}
	if err := eraser.Erase(ctx, append(prefixes, pending.String())); err != nil {
		return fmt.Errorf("remove document %s: %w", doc, err)
	}
	return nil
}

// purgeKeys deletes keys in one batch, and with each entry of a log its key in the index of commits.
func (s *Store) purgeKeys(ctx context.Context, keys []ds.Key) error {
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
	for _, k := range keys {
		if err := b.Delete(ctx, k); err != nil {
			return err
		}
		if !strings.HasPrefix(k.String(), logPrefix) {
			continue
		}
		entry, err := s.ds.Get(ctx, k)
		if err != nil {
			return err
		}
		if c, err := commit.Block(entry); err == nil {
			id, _ := commit.IDOf(c.Cid())
			if err := b.Delete(ctx, key(commitsPrefix, id.String())); err != nil {
				return err
			}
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
