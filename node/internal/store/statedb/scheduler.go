package statedb

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/p2pnode/p2pnode/node/internal/store/statedb/failstop"
)

// scheduler is Pebble's compaction scheduler, but starts no compaction after the file system has stopped. Pebble would
// repeat a failed one without a pause, and the others would only fill the memory.
type scheduler struct {
	pebble.CompactionScheduler
	fs *failstop.FS
}

// newScheduler uses the only stock scheduler that Pebble exports. It differs from the default by not polling ten times a
// second for a higher limit, and our limit never rises.
func newScheduler(fs *failstop.FS) scheduler {
	return scheduler{pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest(), fs}
}

func (s scheduler) Register(goroutines int, db pebble.DBForCompaction) {
	s.CompactionScheduler.Register(goroutines, stoppableDB{db, s.fs})
}

type stoppableDB struct {
	pebble.DBForCompaction
	fs *failstop.FS
}

// GetAllowedWithoutPermission returns how many compactions may run at once.
func (db stoppableDB) GetAllowedWithoutPermission() int {
	if db.fs.Err() != nil {
		return 0
	}
	return 1
}
