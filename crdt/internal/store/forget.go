package store

import (
	"context"
	"errors"
	"fmt"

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
		b.Delete(ctx, key(tipsPrefix, doc.String())))
	if err != nil {
		return err
	}
	return b.Commit(ctx)
}

// Purge removes one batch of a forgotten document's keys, and reports whether it was the last.
func (s *Store) Purge(ctx context.Context, doc commit.ID) (done bool, err error) {
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return false, err
	}
	n := 0
	for _, prefix := range []string{logPrefix, marksPrefix, basesPrefix, snapshotsPrefix, ticketsPrefix} {
		q := query.Query{Prefix: prefix + "/" + doc.String(), KeysOnly: prefix != logPrefix, Limit: deletesMax - n}
		for e, err := range ds.QueryIter(ctx, s.ds, q) {
			if err != nil {
				return false, fmt.Errorf("remove document %s: %w", doc, err)
			}
			if c, err := commit.Block(e.Value); err == nil && prefix == logPrefix {
				id, _ := commit.IDOf(c.Cid())
				if err := b.Delete(ctx, key(commitsPrefix, id.String())); err != nil {
					return false, err
				}
			}
			if err := b.Delete(ctx, ds.RawKey(e.Key)); err != nil {
				return false, err
			}
			n++
		}
		if n == deletesMax {
			return false, b.Commit(ctx)
		}
	}
	if err := errors.Join(b.Delete(ctx, ds.RawKey(snapshotKey(doc))), b.Delete(ctx, key(cutsPrefix, doc.String())), b.Delete(ctx, key(forgottenPrefix, doc.String()))); err != nil {
		return false, err
	}
	return true, b.Commit(ctx)
}

// Forgotten returns the documents that still need a Purge.
func (s *Store) Forgotten(ctx context.Context) (docs []commit.ID, err error) {
	err = s.list(ctx, query.Query{Prefix: forgottenPrefix, KeysOnly: true}, func(doc commit.ID, _ []byte) { docs = append(docs, doc) })
	if err != nil {
		return nil, fmt.Errorf("list forgotten documents: %w", err)
	}
	return docs, nil
}
