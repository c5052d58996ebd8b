package derived

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
)

// Sizes in bytes.
const (
	// memTableSize holds two flushes of the recent changes.
	memTableSize = 4 << 20
	// cacheSize holds two memtables, and the Bloom filters and block indexes of four million entries.
	cacheSize = 20 << 20
)

var errClosed = errors.New("the database is closed")

// A disk is the Pebble database behind the tables. It has no log and syncs nothing, since only the seal vouches for it.
//
// Readers do not hold the DB's lock, and Pebble panics at a read after Close. So a disk counts its users, and the last
// one closes Pebble.
type disk struct {
	files  *failstop.FS
	pebble *pebble.DB
	closed atomic.Bool

	mu    sync.Mutex // guards users
	users int        // the readers, and the DB until it calls close
}

// openDisk opens or creates a database. room is asked before a compaction writes a table.
func openDisk(dir string, room func() error) (*disk, error) {
	files := failstop.New(failstop.Options{NoSync: true, Room: room})
	o := files.PebbleOptions(files.Stop)
	o.DisableWAL = true
	o.MemTableSize = memTableSize
	o.CacheSize = max(memsize.Fit(cacheSize), 3*memTableSize)
	o.L0CompactionThreshold = 8 // random keys overlap everything, so fewer compactions write less

	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, err
	}
	return &disk{files: files, pebble: db, users: 1}, nil
}

// acquire keeps Pebble open until release. The caller holds the DB's lock, and the disk is the DB's.
func (d *disk) acquire() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.users++
}

func (d *disk) release() error {
	d.mu.Lock()
	d.users--
	isLast := d.users == 0
	d.mu.Unlock()

	if !isLast {
		return errClosed
	}
	return d.pebble.Close()
}

// close returns nil if all entries are in the files.
func (d *disk) close() error {
	flushErr := d.pebble.Flush()
	d.closed.Store(true)
	err := errors.Join(flushErr, d.release(), d.files.Err())
	d.files.Stop(errClosed)
	return err
}

// abandon is close for a database whose files are about to be removed.
func (d *disk) abandon() {
	d.closed.Store(true)
	d.files.Stop(errClosed)
	_ = d.release()
}

// write applies changes, whose keys get a prefix. An empty value deletes.
func (d *disk) write(prefix string, changes map[string]string) error {
	if err := d.files.Err(); err != nil {
		return err // Pebble would only move them to other memory
	}

	b := d.pebble.NewBatch()
	defer b.Close()
	for key, value := range changes {
		var err error
		if value == "" {
			err = b.Delete([]byte(prefix+key), nil)
		} else {
			err = b.Set([]byte(prefix+key), []byte(value), nil)
		}
		if err != nil {
			return err
		}
	}
	return b.Commit(pebble.NoSync)
}

// get returns the value of a key, or "".
func (d *disk) get(key string) (string, error) {
	value, closer, err := d.pebble.Get([]byte(key))
	if errors.Is(err, pebble.ErrNotFound) {
		return "", d.checkOpen()
	}
	if err != nil {
		return "", err
	}
	defer closer.Close()
	return string(value), d.checkOpen()
}

// checkOpen follows each read. Once the disk is closed, the names of its files may belong to its successor.
func (d *disk) checkOpen() error {
	if d.closed.Load() {
		return errClosed
	}
	return nil
}

// snapshot returns an iterator over the present entries with a prefix, for visitAll.
func (d *disk) snapshot(prefix string) (*pebble.Iterator, error) {
	return d.pebble.NewIter(&pebble.IterOptions{LowerBound: []byte(prefix), UpperBound: failstop.PrefixEnd([]byte(prefix))})
}

// visitAll visits the entries of a snapshot while visit returns true.
func (d *disk) visitAll(it *pebble.Iterator, visit func(key, value string) bool) error {
	for valid := it.First(); valid; valid = it.Next() {
		value, err := it.ValueAndErr()
		if err := errors.Join(err, d.checkOpen()); err != nil {
			return err
		}
		if !visit(string(it.Key()), string(value)) {
			return nil
		}
	}
	return errors.Join(it.Error(), d.checkOpen())
}

// size estimates the bytes of the entries with a prefix.
func (d *disk) size(prefix string) uint64 {
	size, _ := d.pebble.EstimateDiskUsage([]byte(prefix), failstop.PrefixEnd([]byte(prefix))) // a scan would fail too
	return size
}
