package repo

import (
	"context"
	"errors"
	"fmt"

	"github.com/dgraph-io/badger/v4"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/blockstore/disk/badgerdb"
)

// CopyTo makes a copy of the database as it is at one moment in the folder dir. The error is
// badgerdb.ErrDamaged if a table has decayed since Open: badger would pass its bytes on unchecked.
func (s *State) CopyTo(ctx context.Context, dir string) error {
	c, err := badgerdb.Open(stateOptions(dir))
	if err != nil {
		return fmt.Errorf("copy state: %w", err)
	}
	all := c.NewWriteBatch()
	defer all.Cancel()
	err = s.view(func(tx *badger.Txn) error {
		if err := badgerdb.Verify(s.db); err != nil {
			return err
		}
		it := tx.NewIterator(badger.DefaultIteratorOptions)
		defer it.Close()
		for it.Rewind(); it.Valid(); it.Next() {
			value, err := it.Item().ValueCopy(nil)
			if err == nil {
				err = all.Set(it.Item().KeyCopy(nil), value)
			}
			if err := errors.Join(err, ctx.Err()); err != nil {
				return err
			}
		}
		return all.Flush()
	})
	if err := errors.Join(err, badgerdb.Close(c)); err != nil {
		return fmt.Errorf("copy state: %w", err)
	}
	return nil
}

// SalvageState reads what it can of a database that does not open, into memory. See badgerdb.Salvage.
func SalvageState(ctx context.Context, dir string) (_ ds.Batching, whole bool) {
	values, whole := badgerdb.Salvage(dir, dir+MarkSuffix)
	state := ds.NewMapDatastore()
	for key, value := range values {
		if key[0] == '/' && (len(key) == 1 || key[len(key)-1] != '/') { // else RawKey panics
			_ = state.Put(ctx, ds.RawKey(key), value) // a map takes all
		}
	}
	return dssync.MutexWrap(state), whole
}
