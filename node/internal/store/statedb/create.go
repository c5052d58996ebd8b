package statedb

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
)

// createBatchSize is the size in bytes at which Create passes a batch to Pebble. It is well below a memtable's.
const createBatchSize = 512 << 10

// Create makes a database of the entries that scan visits, in a folder that holds none. Its history starts at the commit
// with the given number, at least 1, so it can continue another database's mark. It is durable if Create returns nil.
// After an error or a crash the folder must be removed.
func Create(dir string, number uint64, scan func(Visitor) error) error {
	files := failstop.New(failstop.Options{})
	o := pebbleOptions(files, files.Stop)
	o.DisableWAL = true
	o.L0CompactionFileThreshold = 1 // sorted entries give disjoint tables, which move down without being rewritten
	in, err := openInstance(dir, o)
	if err != nil {
		return writeError(dir, errors.Join(files.Err(), err))
	}
	err = in.fill(max(number, 1), scan)
	if closeErr := in.close(); closeErr != nil {
		return writeError(dir, closeErr)
	}
	return err
}

// fill writes the start of the history and all entries of scan into a new database. The batches are not synced: the
// flush at the end writes them to tables.
func (in *instance) fill(number uint64, scan func(Visitor) error) error {
	b := in.pebble.NewBatch()
	defer b.Close()
	writeErr := startHistory(b, number)
	err := scan(func(key, value []byte) bool {
		if writeErr == nil {
			writeErr = b.Set(key, value, nil)
		}
		if writeErr == nil && b.Len() >= createBatchSize {
			writeErr = errors.Join(b.Commit(pebble.NoSync), in.fs.Err())
			b.Reset()
		}
		return writeErr == nil
	})
	if err := errors.Join(err, writeErr); err != nil {
		return err
	}
	if err := b.Commit(pebble.NoSync); err != nil {
		return err
	}
	return in.pebble.Flush()
}
