package badgerdb

import (
	"math/bits"

	"github.com/dgraph-io/badger/v4"
)

// fitArena changes options so that no table outgrows the arena in which badger builds it. With 32-bit words a full
// arena starts again at its first byte (z.Allocator in ristretto up to v2.4.2), which silently destroys the table.
//
// An arena has twice BaseTableSize, rounded up to a power of two, so one byte above such a power gives the most room:
// four times the table. Badger keeps all versions of a key in one table, so the bound does not hold if megabytes are
// written to a single key while an older transaction stays open.
func fitArena(o badger.Options) badger.Options {
	size := o.MemTableSize * 115 / 100 // a flush also takes the last transaction
	if o.ValueThreshold <= int64(o.BlockSize/8) {
		size /= 3 // small entries fill their blocks
	} else {
		// A large entry doubles its block's buffer twice. Blocks of 1 KiB keep that waste below a factor of 3.8, and a
		// sixteenth of the table leaves room for the two entries by which a compaction overshoots.
		o.BlockSize, size = 1<<10, max(size, 16*o.ValueThreshold)
	}
	o.BaseTableSize = 1<<bits.Len64(uint64(size-1)) + 1
	o.TableSizeMultiplier = 1 // all levels reuse the same arenas
	// Badger's own compactors may merge level 0 into one table of any size.
	return compactOnCommit(o)
}
