package dht

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// Promises is the journal of CIDs for which a node publishes provider records. It works
// offline: the next DHT on the same store publishes them.
type Promises struct{ journal *journal }

// NewPromises returns the journal in store, whose Sync must make writes durable. While a DHT
// uses the store, call the DHT's methods instead.
func NewPromises(store ds.Batching) Promises { return Promises{newJournal(store)} }

// Provide durably adds the CIDs to the journal.
func (p Promises) Provide(ctx context.Context, cids ...cid.Cid) error {
	hashes := hashesOf(cids)
	if err := p.journal.add(ctx, hashes); err != nil {
		return fmt.Errorf("journal %d provided CIDs: %w", len(hashes), err)
	}
	return nil
}

// Unprovide durably removes the CIDs.
func (p Promises) Unprovide(ctx context.Context, cids ...cid.Cid) error {
	hashes := hashesOf(cids)
	if err := p.journal.remove(ctx, hashes); err != nil {
		return fmt.Errorf("remove %d provided CIDs: %w", len(hashes), err)
	}
	return nil
}

// Here reports whether the node has a block.
type Here func(context.Context, cid.Cid) (bool, error)

// Reconcile adds the wanted CIDs that are present but not in the journal, and removes those
// whose blocks are gone. If here fails for a CID, its entry is unchanged; the first such error
// is returned at the end.
func (p Promises) Reconcile(ctx context.Context, wanted []cid.Cid, here Here) error {
	if err := p.journal.load(ctx); err != nil {
		return fmt.Errorf("load provider journal: %w", err)
	}
	has := func(h multihash.Multihash) (bool, error) { return here(ctx, cid.NewCidV1(cid.Raw, h)) }

	// Pruning reads the whole journal in order, and so finds most of the wanted entries. A lookup of each would read it
	// again at random, which gets dearer once it outgrows the store's cache.
	hashes := hashesOf(wanted)
	unseen := make(map[string]bool, len(hashes))
	for _, h := range hashes {
		unseen[string(h)] = true
	}
	pruneErr := p.journal.prune(ctx, func(h multihash.Multihash) (bool, error) {
		delete(unseen, string(h))
		return has(h)
	})

	hashes = slices.DeleteFunc(hashes, func(h multihash.Multihash) bool { return !unseen[string(h)] })
	err := errors.Join(p.journal.addMissing(ctx, hashes, has), pruneErr)
	if err != nil {
		return fmt.Errorf("reconcile provider journal: %w", err)
	}
	return nil
}

// Prune removes those of the CIDs whose blocks are gone. Unlike Reconcile, it reads no other entry.
func (p Promises) Prune(ctx context.Context, cids []cid.Cid, here Here) error {
	has := func(h multihash.Multihash) (bool, error) { return here(ctx, cid.NewCidV1(cid.Raw, h)) }
	if err := p.journal.removeAbsent(ctx, hashesOf(cids), has); err != nil {
		return fmt.Errorf("prune provider journal: %w", err)
	}
	return nil
}

// addMissing adds the hashes whose blocks are present and that the journal lacks.
func (j *journal) addMissing(ctx context.Context, hashes []multihash.Multihash, here func(multihash.Multihash) (bool, error)) error {
	var unknown error
	for page := range slices.Chunk(hashes, journalBatchMax) {
		missing, err := j.missing(ctx, page)
		if err != nil {
			return err
		}
		missing = slices.DeleteFunc(missing, func(h multihash.Multihash) bool {
			has, err := here(h)
			unknown = cmp.Or(unknown, err)
			return !has
		})
		if err := j.add(ctx, missing); err != nil {
			return err
		}
	}
	return unknown
}

// missing returns the hashes that are neither pending nor done.
func (j *journal) missing(ctx context.Context, hashes []multihash.Multihash) ([]multihash.Multihash, error) {
	var missing []multihash.Multihash
	for _, h := range hashes {
		k := keyspace.Of(h)
		done, err := j.store.Has(ctx, doneKey(k))
		if err != nil {
			return nil, err
		}
		todo, err := j.store.Has(ctx, todoKey(k))
		if err != nil {
			return nil, err
		}
		if !done && !todo {
			missing = append(missing, h)
		}
	}
	return missing, nil
}

// removeAbsent removes the hashes whose blocks are gone. It checks under the journal's lock: a block that is stored
// again is provided afterwards, which needs that lock, so a block that is absent now has no new entry yet.
func (j *journal) removeAbsent(ctx context.Context, hashes []multihash.Multihash, here func(multihash.Multihash) (bool, error)) error {
	return j.applyDurably(ctx, len(hashes), func(b *change, i int) error {
		if has, err := here(hashes[i]); has || err != nil {
			return err
		}
		return b.forget(ctx, hashes[i])
	})
}

// prune removes every entry whose block is gone. An entry that cannot be read or checked stays, and the first such
// error is returned at the end.
func (j *journal) prune(ctx context.Context, here func(multihash.Multihash) (bool, error)) error {
	var unknown error
	var gone []multihash.Multihash
	remove := func() error {
		err := j.removeAbsent(ctx, gone, here)
		gone = gone[:0]
		return err
	}

	for _, entries := range []entries{j.pending(ctx), j.provided(ctx, journalDone)} {
		for e, err := range entries {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				unknown = cmp.Or(unknown, err)
				continue
			}
			if has, err := here(e.hash); has || err != nil {
				unknown = cmp.Or(unknown, err)
				continue
			}
			gone = append(gone, e.hash)
			if len(gone) == journalBatchMax {
				if err := remove(); err != nil {
					return err
				}
			}
		}
	}
	return cmp.Or(remove(), unknown)
}
