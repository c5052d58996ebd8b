package statedb

import (
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
)

// Sizes in bytes.
const (
	// MemTableSize bounds a memtable, and so a log and the table that is made of it. Two memtables can be in memory.
	MemTableSize = 4 << 20
	// cacheSize bounds the memtables and the cached blocks together.
	cacheSize = 24 << 20
	// tableSize is the same on all levels, because Erase rewrites every table that overlaps the erased keys.
	tableSize = 2 << 20
	// baseLevelSize bounds the level that each compaction of level 0 rewrites. Every process that writes leaves a
	// table there, so short commands compact often.
	baseLevelSize = 1 << 20
)

// pebbleOptions returns the options of every instance. background gets the errors of flushes and compactions.
func pebbleOptions(fs *failstop.FS, background func(error)) *pebble.Options {
	o := fs.PebbleOptions(background)
	o.MemTableSize = MemTableSize
	o.CacheSize = max(memsize.Fit(cacheSize), 3*MemTableSize)
	o.LBaseMaxBytes = baseLevelSize
	o.L0CompactionThreshold = 10 // Pebble compacts at half as many overlapping tables
	for level := range o.TargetFileSizes {
		o.TargetFileSizes[level] = tableSize
	}
	o.EnsureDefaults()
	return o
}

// compressTables saves about a quarter where small commits prevail, since they repeat their authors and epochs.
func compressTables(o *pebble.Options) {
	for level := range o.Levels {
		o.Levels[level].Compression = func() *sstable.CompressionProfile { return sstable.SnappyCompression }
	}
}

// An instance is one run of Pebble. After a failed write it serves reads until a new one replaces it.
type instance struct {
	dir     string
	fs      *failstop.FS
	options *pebble.Options
	pebble  *pebble.DB
	cuts    *cuts // nil unless it was opened for writing

	// These belong to the writer that has the turn.
	describedAt uint64 // fs.Created at the last note; 0 before the first
	hasCommits  bool   // the log may have a commit that no table has

	// Pebble shows a commit to readers before it is durable, so they read a snapshot.
	mu      sync.RWMutex // guards visible
	visible *pebble.Snapshot
}

// openInstance opens Pebble in a folder, on the file system of the options.
func openInstance(dir string, o *pebble.Options) (*instance, error) {
	db, err := pebble.Open(dir, o)
	if err != nil {
		return nil, err
	}
	return &instance{dir: dir, fs: o.FS.(*failstop.FS), options: o, pebble: db, visible: db.NewSnapshot()}, nil
}

// close returns nil only if everything that the instance has written is on the disk.
func (in *instance) close() error {
	err := errors.Join(in.visible.Close(), in.pebble.Close())
	if cause := in.fs.Err(); cause != ErrReadOnly {
		return errors.Join(err, cause)
	}
	return err
}

// apply writes a batch and syncs it. Readers see it only after publish.
func (in *instance) apply(b *pebble.Batch) error {
	in.hasCommits = true
	err := b.Commit(pebble.Sync)

	// Programs that tidy up logs of messages delete this one too. Its commits are still in memory, and a table saves them.
	if err == nil && in.fs.TakeLostLog() {
		err = in.pebble.Flush()
	}
	return errors.Join(err, in.fs.Err())
}

// publish shows all commits to readers.
func (in *instance) publish() error {
	next := in.pebble.NewSnapshot()
	in.mu.Lock()
	previous := in.visible
	in.visible = next
	in.mu.Unlock()
	return previous.Close()
}

func (in *instance) get(key []byte) ([]byte, error) {
	in.mu.RLock()
	defer in.mu.RUnlock()
	value, closer, err := in.visible.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	defer closer.Close()
	return append([]byte{}, value...), nil
}

func (in *instance) scan(prefix, from []byte, visit Visitor) error {
	bounds := &pebble.IterOptions{LowerBound: prefix, UpperBound: failstop.PrefixEnd(prefix)}
	in.mu.RLock()
	it, err := in.visible.NewIter(bounds) // it outlives the snapshot
	in.mu.RUnlock()
	if err != nil {
		return err
	}
	for valid := it.SeekGE(from); valid; valid = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil || !visit(it.Key(), value) {
			break
		}
	}
	return it.Close() // with the error that has ended the loop
}
