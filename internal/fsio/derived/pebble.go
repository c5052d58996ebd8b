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

// A pebbleDisk has no log and syncs nothing, since only the seal vouches for it.
//
// Readers do not hold the DB's lock, and Pebble panics at a read after Close. So a disk counts its users, and the last
// one closes Pebble.
type pebbleDisk struct {
	files  *failstop.FS
	pebble *pebble.DB
	closed atomic.Bool

	mu    sync.Mutex // guards users
	users int        // the readers, and the DB until it calls close
}

// openDisk opens or creates a database. room is asked before a compaction writes a table.
func openDisk(dir string, room func() error) (disk, error) {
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
	return &pebbleDisk{files: files, pebble: db, users: 1}, nil
}

func (d *pebbleDisk) acquire() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.users++
}

func (d *pebbleDisk) release() error {
	d.mu.Lock()
	d.users--
	isLast := d.users == 0
	d.mu.Unlock()

	if !isLast {
		return errClosed
	}
	return d.pebble.Close()
}

func (d *pebbleDisk) close() error {
	flushErr := d.pebble.Flush()
	d.closed.Store(true)
	err := errors.Join(flushErr, d.release(), d.files.Err())
	d.files.Stop(errClosed)
	return err
}

func (d *pebbleDisk) abandon() {
	d.closed.Store(true)
	d.files.Stop(errClosed)
	_ = d.release()
}

func (d *pebbleDisk) write(prefix string, changes map[string]string) error {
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

func (d *pebbleDisk) get(key string) (string, error) {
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
func (d *pebbleDisk) checkOpen() error {
	if d.closed.Load() {
		return errClosed
	}
	return nil
}

func (d *pebbleDisk) size(prefix string) uint64 {
	size, _ := d.pebble.EstimateDiskUsage([]byte(prefix), failstop.PrefixEnd([]byte(prefix))) // a scan would fail too
	return size
}

func (d *pebbleDisk) snapshot(prefix string) (snapshot, error) {
	it, err := d.pebble.NewIter(&pebble.IterOptions{LowerBound: []byte(prefix), UpperBound: failstop.PrefixEnd([]byte(prefix))})
	if err != nil {
		return nil, err
	}
	return pebbleSnapshot{d, it}, nil
}

type pebbleSnapshot struct {
	disk *pebbleDisk
	it   *pebble.Iterator
}

func (s pebbleSnapshot) visitAll(visit func(key, value string) bool) error {
	for valid := s.it.First(); valid; valid = s.it.Next() {
		value, err := s.it.ValueAndErr()
		if err := errors.Join(err, s.disk.checkOpen()); err != nil {
			return err
		}
		if !visit(string(s.it.Key()), string(value)) {
			return nil
		}
	}
	return errors.Join(s.it.Error(), s.disk.checkOpen())
}

func (s pebbleSnapshot) close() error { return s.it.Close() }
