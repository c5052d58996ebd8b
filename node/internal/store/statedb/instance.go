package statedb

import (
	"bytes"
	"errors"
	"math"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb/failstop"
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
	// replaySizeMax bounds the log that Close leaves to the next start. A shorter one is not worth the syncs of a flush.
	replaySizeMax = 512 << 10
)

// pebbleOptions returns the options of every instance. background gets the errors of flushes and compactions.
func pebbleOptions(fs *failstop.FS, background func(error)) *pebble.Options {
	o := &pebble.Options{
		FS:     fs,
		Logger: quietLogger{},
		// The first version that checksums the footers of tables. A later one would be a new repo format.
		FormatMajorVersion:    pebble.FormatTableFormatV6,
		MemTableSize:          MemTableSize,
		CacheSize:             max(memsize.Fit(cacheSize), 3*MemTableSize),
		LBaseMaxBytes:         baseLevelSize,
		L0CompactionThreshold: 10,            // Pebble compacts at half as many overlapping tables
		L0StopWritesThreshold: math.MaxInt32, // after a stop no compaction would end the stall
		BytesPerSync:          math.MaxInt32, // tables are small, and synced once
		MaxOpenFiles:          256,
		DisableTableStats:     true, // each start would read all tables
		EventListener: &pebble.EventListener{
			BackgroundError: background,
			DataCorruption:  func(pebble.DataCorruptionInfo) {}, // the read returns it; the default is fatal
		},
	}
	for level := range o.Levels {
		o.Levels[level].FilterPolicy = bloom.FilterPolicy(10)
		o.Levels[level].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression } // mostly hashes
		o.TargetFileSizes[level] = tableSize
	}
	o.Experimental.ReadSamplingMultiplier = -1 // reads start no compactions
	o.Experimental.CompactionScheduler = newScheduler(fs)
	o.EnsureDefaults()
	return o
}

// An instance is one run of Pebble. After a failed write it serves reads until a new one replaces it.
type instance struct {
	dir     string
	fs      *failstop.FS
	options *pebble.Options
	pebble  *pebble.DB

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

// flushLongLog spares the next instance a long replay.
func (in *instance) flushLongLog() {
	if in.fs.Err() == nil && in.pebble.Metrics().WAL.Size > replaySizeMax {
		_ = in.pebble.Flush() // after a failure the log is replayed
	}
}

// apply writes a batch and syncs it. Only then do readers see it.
func (in *instance) apply(b *pebble.Batch) error {
	if err := errors.Join(b.Commit(pebble.Sync), in.fs.Err()); err != nil {
		return err
	}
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
	bounds := &pebble.IterOptions{LowerBound: prefix, UpperBound: prefixEnd(prefix)}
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

// prefixEnd returns the lowest key above all keys with a prefix, or nil if there is none.
func prefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			return append(bytes.Clone(prefix[:i]), prefix[i]+1)
		}
	}
	return nil
}

// quietLogger drops Pebble's messages. Its errors reach us as results and events.
type quietLogger struct{}

func (quietLogger) Infof(string, ...any)  {}
func (quietLogger) Errorf(string, ...any) {}

// Fatalf is left for Pebble's broken invariants, since its file system never fails.
func (quietLogger) Fatalf(format string, args ...any) { pebble.DefaultLogger.Fatalf(format, args...) }
