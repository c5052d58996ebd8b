package retain

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/internal/content/dag"
)

// Inherited blocks are those that no root reached when a repo of format 1 was first opened. The first
// release removed such blocks only on request, so one may be a user's only copy. They stay until GC runs, or
// until a storage limit needs their space.
//
// The state lists them below inheritedPrefix, in pages of concatenated keys (dag.Key).

const (
	inheritedPrefix = "/inherited"
	keySize         = len(dag.Key{})
	// pageSize is in bytes: 16,384 blocks, and well below the size of the state's largest transaction.
	pageSize = 256 << 10
)

// inherit lists the blocks that no root reaches.
func (k *Collector) inherit(ctx context.Context) error {
	marked, err := k.mark(ctx, nil)
	if err != nil {
		marked = new(dag.Set) // damaged roots: any block may be unreferenced
	}
	if err := k.clearInherited(ctx); err != nil { // the pages of an interrupted attempt
		return err
	}
	var list []byte
	for c, err := range k.store.All(ctx) {
		if err != nil {
			return err
		}
		if key := dag.KeyOf(c); !marked.Has(c) {
			list = append(list, key[:]...)
		}
	}
	return k.addInherited(ctx, list)
}

// Inherit takes over the inherited blocks of another repo, whose state and restored blocks are given. If that repo is of
// format 1, these are all that no root reaches. The caller keeps the blocks from eviction until it returns.
func (k *Collector) Inherit(ctx context.Context, state ds.Read, restored []cid.Cid) error {
	m, err := readManifest(ctx, state)
	if err != nil {
		return err
	}
	there := new(dag.Set)
	if err := readInherited(ctx, state, there); err != nil {
		return err
	}
	if m != nil && there.Len() == 0 {
		return nil
	}
	kept, err := k.mark(ctx, nil)
	if err != nil {
		kept = new(dag.Set) // damaged roots: any block may be unreferenced
	}
	if err := k.markInherited(ctx, kept); err != nil {
		return err
	}
	var list []byte
	for _, c := range restored {
		if key := dag.KeyOf(c); !kept.Has(c) && (m == nil || there.Has(c)) {
			list = append(list, key[:]...)
		}
	}
	return k.addInherited(ctx, list)
}

// addInherited adds keys (dag.Key) to the list. A page is named by its hash, so it replaces no other.
func (k *Collector) addInherited(ctx context.Context, list []byte) error {
	for page := range slices.Chunk(list, pageSize) {
		name := fmt.Sprintf("%x", sha256.Sum256(page))
		if err := k.state.Put(ctx, ds.NewKey(inheritedPrefix).ChildString(name), page); err != nil {
			return err
		}
	}
	if len(list) > 0 {
		k.log.Info("unpinned blocks from before the upgrade are kept until gc runs or storage_max needs their space", "blocks", len(list)/keySize)
	}
	return nil
}

// clearInherited empties the list.
func (k *Collector) clearInherited(ctx context.Context) error {
	for page, err := range ds.QueryIter(ctx, k.state, query.Query{Prefix: inheritedPrefix, KeysOnly: true}) {
		if err == nil {
			err = k.state.Delete(ctx, ds.RawKey(page.Key))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// markInherited adds the inherited blocks to marked. It is called during a collection.
func (k *Collector) markInherited(ctx context.Context, marked *dag.Set) error {
	if err := k.Register(ctx); err != nil { // the disk may have been full at the start
		return err
	}
	return readInherited(ctx, k.state, marked)
}

func readInherited(ctx context.Context, state ds.Read, marked *dag.Set) error {
	for page, err := range ds.QueryIter(ctx, state, query.Query{Prefix: inheritedPrefix}) {
		if err != nil {
			return fmt.Errorf("read unpinned blocks from before the upgrade: %w", err)
		}
		if len(page.Value)%keySize != 0 {
			return fmt.Errorf("read %s: %w", page.Key, ErrDamaged)
		}
		for key := range slices.Chunk(page.Value, keySize) {
			marked.Add(dag.Key(key))
		}
	}
	return nil
}
