package failstop

import (
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// compactionCategory is the category with which Pebble creates the tables of a compaction.
	compactionCategory vfs.DiskWriteCategory = "pebble-compaction"
	// roomPause is how long no compaction starts after one has lacked room. Pebble would repeat it at once.
	roomPause = time.Minute
)

// ErrNoRoom means that a compaction was given up before it filled the disk. Pebble removes its tables, and the file
// system does not stop.
var ErrNoRoom = errors.New("no room for a compaction")

// admitTable returns ErrNoRoom unless a compaction may write another table.
func (f *FS) admitTable() error {
	if f.o.Room == nil {
		return nil
	}
	err := f.o.Room()
	if err == nil {
		return nil
	}

	if f.paused.CompareAndSwap(false, true) {
		time.AfterFunc(roomPause, f.resume)
	}
	return fmt.Errorf("%w: %w", ErrNoRoom, err)
}

// resume ends a pause. Pebble asks only once to start a compaction, and then waits for the scheduler, which looks again
// when a grant ends. So resume takes a grant and ends it. A closed database gives none.
func (f *FS) resume() {
	f.paused.Store(false)
	if granted, grant := f.scheduler.TrySchedule(); granted {
		grant.Done()
	}
}

// scheduler is Pebble's compaction scheduler, but starts no compaction during a pause, or after the file system has
// stopped: its tables would only fill the memory.
type scheduler struct {
	pebble.CompactionScheduler
	fs *FS
}

// newScheduler uses the only stock scheduler that Pebble exports. It differs from the default by not polling ten times a
// second for a higher limit.
func newScheduler(fs *FS) scheduler {
	return scheduler{pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest(), fs}
}

func (s scheduler) Register(goroutines int, db pebble.DBForCompaction) {
	s.CompactionScheduler.Register(goroutines, stoppableDB{db, s.fs})
}

type stoppableDB struct {
	pebble.DBForCompaction
	fs *FS
}

// GetAllowedWithoutPermission returns how many compactions may run at once.
func (db stoppableDB) GetAllowedWithoutPermission() int {
	if db.fs.Err() != nil || db.fs.paused.Load() {
		return 0
	}
	return 1
}
