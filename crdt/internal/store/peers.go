package store

import (
	"context"
	"encoding/hex"
	"fmt"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// peersPrefix holds the addresses of the members of private documents, each under its key in hex.
const peersPrefix = "/crdt/peers"

// Addresses returns all that PutAddresses has stored.
func (s *Store) Addresses(ctx context.Context) (map[commit.Author][]byte, error) {
	all := make(map[commit.Author][]byte)
	for e, err := range ds.QueryIter(ctx, s.ds, query.Query{Prefix: peersPrefix}) {
		if err != nil {
			return nil, fmt.Errorf("read addresses of members: %w", err)
		}
		if a, err := hex.DecodeString(ds.RawKey(e.Key).BaseNamespace()); err == nil && len(a) == authorSize {
			all[commit.Author(a)] = e.Value
		}
	}
	return all, nil
}

// PutAddresses stores the encoded addresses of a member. Nil deletes them.
func (s *Store) PutAddresses(ctx context.Context, member commit.Author, addrs []byte) (err error) {
	if k := key(peersPrefix, hex.EncodeToString(member[:])); addrs == nil {
		err = s.ds.Delete(ctx, k)
	} else {
		err = s.putDurably(ctx, k, addrs)
	}
	if err != nil {
		return fmt.Errorf("store addresses of %s: %w", member, err)
	}
	return nil
}
