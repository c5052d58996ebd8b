package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Unfetched records that a removal or demotion in a workspace went without some members' versions of a document.
type Unfetched struct {
	Doc        commit.ID
	Device     commit.Author // that has lost its role
	Amendments int           // of the index at that time
	From       []commit.Author
}

func (u Unfetched) key(index commit.ID) ds.Key {
	return key(unfetchedPrefix, index.String(), u.Doc.String(), u.Device.String())
}

// A record is the document (32 bytes), the device (32), the number of amendments (4, big-endian), and the members (32 each).
const (
	unfetchedKeySize  = 32
	unfetchedHeadSize = 2*unfetchedKeySize + 4
)

func (u Unfetched) encode() []byte {
	b := binary.BigEndian.AppendUint32(slices.Concat(u.Doc[:], u.Device[:]), uint32(u.Amendments))
	for _, member := range u.From {
		b = append(b, member[:]...)
	}
	return b
}

func decodeUnfetched(b []byte) (u Unfetched, ok bool) {
	if len(b) < unfetchedHeadSize || (len(b)-unfetchedHeadSize)%unfetchedKeySize != 0 {
		return u, false
	}
	u.Doc = commit.ID(b)
	u.Device = commit.Author(b[unfetchedKeySize:])
	u.Amendments = int(binary.BigEndian.Uint32(b[2*unfetchedKeySize:]))
	for member := range slices.Chunk(b[unfetchedHeadSize:], unfetchedKeySize) {
		u.From = append(u.From, commit.Author(member))
	}
	return u, true
}

// Unfetched returns the records of a workspace.
func (s *Store) Unfetched(ctx context.Context, index commit.ID) (list []Unfetched, _ error) {
	for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: key(unfetchedPrefix, index.String()).String()}) {
		if err != nil {
			return nil, fmt.Errorf("list unfetched work of %s: %w", index, err)
		}
		u, ok := decodeUnfetched(e.Value)
		if !ok {
			return nil, fmt.Errorf("list unfetched work of %s: %w", index, ErrDamaged)
		}
		list = append(list, u)
	}
	return list, ctx.Err()
}

// ReplaceUnfetched deletes some records and then writes others, atomically.
func (s *Store) ReplaceUnfetched(ctx context.Context, index commit.ID, old, now []Unfetched) error {
	if len(old)+len(now) == 0 {
		return nil
	}
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
	for _, u := range old {
		err = errors.Join(err, b.Delete(ctx, u.key(index)))
	}
	for _, u := range now {
		err = errors.Join(err, b.Put(ctx, u.key(index), u.encode()))
	}
	if err != nil {
		return err
	}
	return b.Commit(ctx)
}
