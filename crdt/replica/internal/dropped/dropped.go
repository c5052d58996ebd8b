// Package dropped remembers the commits that compaction has removed from a document. A base does not list its
// ancestors, so without this record a compacted commit looks like one that has yet to arrive.
//
// Each document has one value, which holds a prefix of each commit's ID, oldest first:
//
//	/crdt/dropped/<doc>  prefixes of 8 bytes
//
// The record lists only commits that this node has had, and only the latest [CommitsMax] of them.
package dropped

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

const (
	// prefixSize is in bytes. Another commit matches a full record with a probability of 2^-49.
	prefixSize = 8
	// CommitsMax limits a record to 256 KiB, so that compaction still bounds the size of a document.
	CommitsMax = 32 << 10
)

// Records holds the records of all documents. Each record must have one writer at a time.
type Records struct{ Store ds.Datastore }

func key(doc commit.ID) ds.Key { return ds.RawKey("/crdt/dropped/" + doc.String()) }

func (r Records) read(ctx context.Context, doc commit.ID) ([]byte, error) {
	record, err := r.Store.Get(ctx, key(doc))
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return nil, fmt.Errorf("read compacted commits of %s: %w", doc, err)
	}
	return record[:len(record)-len(record)%prefixSize], nil
}

// Add appends commits, given oldest first, to a document's record.
func (r Records) Add(ctx context.Context, doc commit.ID, ids []commit.ID) error {
	if len(ids) == 0 {
		return nil
	}
	record, err := r.read(ctx, doc)
	if err != nil {
		return err
	}
	record = slices.Clip(record) // the datastore may own the array
	for _, id := range ids {
		record = append(record, id[:prefixSize]...)
	}
	excess := max(0, len(record)-CommitsMax*prefixSize)
	return r.write(ctx, doc, record[excess:])
}

func (r Records) write(ctx context.Context, doc commit.ID, record []byte) error {
	if err := r.Store.Put(ctx, key(doc), record); err != nil {
		return fmt.Errorf("record compacted commits of %s: %w", doc, err)
	}
	return nil
}

// Has reports whether a document's record lists all the commits.
func (r Records) Has(ctx context.Context, doc commit.ID, ids []commit.ID) (bool, error) {
	record, err := r.read(ctx, doc)
	if err != nil {
		return false, err
	}
	return !slices.ContainsFunc(ids, func(id commit.ID) bool { return !lists(record, id) }), nil
}

func lists(record []byte, id commit.ID) bool {
	for prefix := range slices.Chunk(record, prefixSize) {
		if bytes.Equal(prefix, id[:prefixSize]) {
			return true
		}
	}
	return false
}

// Restore copies a document's record from another replica, unless there is one here.
func (r Records) Restore(ctx context.Context, doc commit.ID, from Records) error {
	own, err := r.read(ctx, doc)
	if err != nil || len(own) > 0 {
		return err
	}
	record, err := from.read(ctx, doc)
	if err != nil || len(record) == 0 {
		return err
	}
	return r.write(ctx, doc, record)
}

// Delete removes a document's record, if it has one.
func (r Records) Delete(ctx context.Context, doc commit.ID) error {
	has, err := r.Store.Has(ctx, key(doc)) // few have one, and each write syncs the disk
	if err == nil && has {
		err = r.Store.Delete(ctx, key(doc))
	}
	if err != nil {
		return fmt.Errorf("remove compacted commits of %s: %w", doc, err)
	}
	return nil
}

// Eraser erases the bytes of documents' records along with the other keys, since each call of Erase is expensive.
type Eraser struct {
	store.Eraser
	Docs []commit.ID
}

// Erase implements [store.Eraser].
func (e Eraser) Erase(ctx context.Context, prefixes []string) error {
	prefixes = slices.Clip(prefixes)
	for _, doc := range e.Docs {
		prefixes = append(prefixes, key(doc).String())
	}
	return e.Eraser.Erase(ctx, prefixes)
}
