package store

import (
	"context"
	"errors"
	"fmt"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// derivedPrefix is followed by /<doc>/<name>. Packages feed and rows of crdt/replica/internal describe the names and values.
const derivedPrefix = "/crdt/derived"

// Derived is a record that can be computed again from documents. Purge erases it with Doc, and no restore copies it.
type Derived struct {
	Doc   commit.ID
	Name  string // may have slashes
	Value []byte // nil for none
}

// Derived returns the value of a record, or nil.
func (s *Store) Derived(ctx context.Context, doc commit.ID, name string) ([]byte, error) {
	value, err := s.ds.Get(ctx, key(derivedPrefix, doc.String(), name))
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return nil, fmt.Errorf("read %s of %s: %w", name, doc, err)
	}
	return value, nil
}

// EachDerived yields a document's records whose names are a folder, a slash and the ID of another document.
func (s *Store) EachDerived(ctx context.Context, doc commit.ID, folder string, yield func(other commit.ID, value []byte)) error {
	if err := s.list(ctx, query.Query{Prefix: key(derivedPrefix, doc.String(), folder).String()}, yield); err != nil {
		return fmt.Errorf("read %s of %s: %w", folder, doc, err)
	}
	return nil
}

// PutDerived writes and deletes records atomically. No document that gets one may be forgotten meanwhile.
func (s *Store) PutDerived(ctx context.Context, records []Derived) error {
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
	for _, r := range records {
		k := key(derivedPrefix, r.Doc.String(), r.Name)
		if r.Value == nil {
			err = b.Delete(ctx, k)
		} else {
			err = b.Put(ctx, k, r.Value)
		}
		if err != nil {
			return err
		}
	}
	return b.Commit(ctx)
}

// EachTip yields the readable tips of all documents.
func (s *Store) EachTip(ctx context.Context, yield func(commit.ID, Tip)) error {
	err := s.list(ctx, query.Query{Prefix: tipsPrefix}, func(doc commit.ID, value []byte) {
		if t, err := decodeTip(value); err == nil { // loading the document reports the damage
			yield(doc, t)
		}
	})
	if err != nil {
		return fmt.Errorf("list the tips of documents: %w", err)
	}
	return nil
}

// IsArriving reports whether Arriving lists a document.
func (s *Store) IsArriving(ctx context.Context, doc commit.ID) (bool, error) {
	_, err := s.ds.Get(ctx, key(arrivingPrefix, doc.String()))
	if errors.Is(err, ds.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}
