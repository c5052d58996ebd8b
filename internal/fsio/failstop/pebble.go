package failstop

import (
	"bytes"
	"errors"
	"math"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/p2pnode/p2pnode/internal/base/openfiles"
)

// PebbleOptions returns options under which Pebble runs on this file system, and neither ends the process nor waits for
// ever. background gets the errors of flushes and compactions. The caller adds its sizes.
func (f *FS) PebbleOptions(background func(error)) *pebble.Options {
	o := &pebble.Options{
		FS:     f,
		Logger: quietLogger{},
		// The first version that checksums the footers of tables. A later one would be a new repo format.
		FormatMajorVersion:    pebble.FormatTableFormatV6,
		L0StopWritesThreshold: math.MaxInt32, // after a stop no compaction would end the stall
		BytesPerSync:          math.MaxInt32, // tables are small, and synced once
		MaxOpenFiles:          min(256, openfiles.Tables()),
		DisableTableStats:     true, // each start would read all tables
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) {
				if !errors.Is(err, ErrNoRoom) {
					background(err)
				}
			},
			DataCorruption: func(pebble.DataCorruptionInfo) {}, // the read returns it; the default is fatal
		},
	}
	for level := range o.Levels {
		o.Levels[level].FilterPolicy = bloom.FilterPolicy(10)
		o.Levels[level].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression } // mostly hashes
	}
	o.Experimental.ReadSamplingMultiplier = -1 // reads start no compactions
	o.Experimental.CompactionScheduler = f.scheduler
	return o
}

// PrefixEnd returns the upper bound for an iterator over a prefix: the lowest key above all that have it, or nil.
func PrefixEnd(prefix []byte) []byte {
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
