package store

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	linksPrefix    = "/crdt/links"    // /<device>: Link
	followedPrefix = "/crdt/followed" // /<doc>: empty; the document of an index has been here
)

// Link ties a device to its person. It is stored under the device's key, so that it applies again when a restore brings
// that key back.
type Link struct {
	Person commit.Person
	Index  commit.ID   // lists the person's devices and documents; zero if the device is not linked
	Hidden []commit.ID // Index, and the indexes before or after it
}

// PutLink writes a device's link: the fields in their order, 32 bytes for each value.
func (s *Store) PutLink(ctx context.Context, device commit.Author, l Link) error {
	b := slices.Concat(l.Person[:], l.Index[:])
	for _, id := range l.Hidden {
		b = append(b, id[:]...)
	}
	if err := s.putDurably(ctx, key(linksPrefix, hex.EncodeToString(device[:])), b); err != nil {
		return fmt.Errorf("store link of device %s: %w", device, err)
	}
	return nil
}

// Links returns the links of all keys that the store has had. A damaged one is logged and skipped.
func (s *Store) Links(ctx context.Context) (map[commit.Author]Link, error) {
	const size = len(commit.ID{})
	links := make(map[commit.Author]Link)
	for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: linksPrefix}) {
		if err != nil {
			return nil, fmt.Errorf("read links of devices: %w", err)
		}
		device, err := hex.DecodeString(ds.RawKey(e.Key).BaseNamespace())
		if err != nil || len(device) != size || len(e.Value) < 2*size || len(e.Value)%size != 0 {
			s.logger.Error("skipping invalid device link in the store", "key", e.Key)
			continue
		}
		l := Link{Person: commit.Person(e.Value), Index: commit.ID(e.Value[size:])}
		for id := range slices.Chunk(e.Value[2*size:], size) {
			l.Hidden = append(l.Hidden, commit.ID(id))
		}
		links[commit.Author(device)] = l
	}
	return links, nil
}

// SetFollowed records that a document of an index has been here, so that it stays away once it is forgotten.
func (s *Store) SetFollowed(ctx context.Context, doc commit.ID) error {
	if err := s.ds.Put(ctx, key(followedPrefix, doc.String()), nil); err != nil {
		return fmt.Errorf("mark %s as followed: %w", doc, err)
	}
	return nil
}

// Followed returns the documents that SetFollowed has recorded.
func (s *Store) Followed(ctx context.Context) (map[commit.ID]bool, error) {
	docs := make(map[commit.ID]bool)
	if err := s.list(ctx, query.Query{Prefix: followedPrefix, KeysOnly: true}, func(doc commit.ID, _ []byte) { docs[doc] = true }); err != nil {
		return nil, fmt.Errorf("list followed documents: %w", err)
	}
	return docs, nil
}
