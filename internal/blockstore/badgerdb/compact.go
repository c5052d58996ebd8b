package badgerdb

import (
	"cmp"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dgraph-io/badger/v4"

	"github.com/p2pnode/p2pnode/internal/blockstore/mapped"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// stepBegins is the start of the message that Flatten logs before each step, on its caller's goroutine and
// without a lock.
const stepBegins = "Attempting to compact"

// levelZeroTablesMax is badger's default for the tables of level 0, each of which a lookup may have to read.
const levelZeroTablesMax = 5

// A compactor replaces badger's own, which poll 40 times a second, read unverified tables, ignore a full disk, and
// start too late for a short process. It runs only when a commit finds level 0 full.
//
// Badger exports compaction only as Flatten, which merges the top level into the next, step by step, until one is left.
// The compactor ends it early, from the logger.
type compactor struct {
	writes sync.RWMutex // held to make commits wait

	levelZeroSizeMax atomic.Int64 // bytes; 0 is no limit

	step atomic.Pointer[step]  // the merge that is running or being checked
	loss atomic.Pointer[error] // set once a merge has lost a table

	running  sync.Mutex  // held throughout a compaction, Erase or Close; guards the following
	proceed  func() bool // decides on Flatten's next step
	failedAt int         // tables in level 0 after a failure; the next attempt waits for one more
}

// compactOnCommit turns off badger's compactors. Its stall would never end after a failed compaction, and the compactor
// slows writers itself.
func compactOnCommit(o badger.Options) badger.Options {
	return o.WithNumCompactors(0).WithNumLevelZeroTablesStall(math.MaxInt32)
}

// LimitLevelZero has Commit start a compaction once the tables of level 0 exceed a size in bytes, however few they are.
// Deleted keys stay in them until then. The database needs OpenLazy and a NumLevelZeroTables of 0, since badger merges
// no fewer tables than that option says.
func LimitLevelZero(db *badger.DB, size int64) { watchOf(db).compactor.levelZeroSizeMax.Store(size) }

// isFull reports whether level 0 is due for a compaction.
func (c *compactor) isFull(db *badger.DB, zero badger.LevelInfo) bool {
	if sizeMax := c.levelZeroSizeMax.Load(); sizeMax > 0 && zero.Size > sizeMax {
		return true
	}
	return zero.NumTables > cmp.Or(db.Opts().NumLevelZeroTables, levelZeroTablesMax)
}

// Infof implements badger.Logger.
func (w *watch) Infof(format string, args ...any) {
	if strings.HasPrefix(format, stepBegins) && w.compactor.proceed != nil && !w.compactor.proceed() {
		runtime.Goexit()
	}
	w.Logger.Infof(format, args...)
}

// admit precedes a commit. It starts a compaction if one is due, and waits for one that has fallen behind.
func (c *compactor) admit(db *badger.DB) {
	c.writes.RLock()
	defer c.writes.RUnlock()
	if db.Opts().NumCompactors > 0 || db.IsClosed() || !c.running.TryLock() {
		return
	}
	if zero := db.Levels()[0]; zero.NumTables <= c.failedAt || !c.isFull(db, zero) {
		c.running.Unlock()
		return
	}
	go func() {
		defer c.running.Unlock()
		c.failedAt = 0
		if err := c.compact(db); err != nil {
			c.failedAt = db.Levels()[0].NumTables
			db.Opts().Logger.Warningf("compact tables: %v", err)
		}
	}()
}

// compact merges levels until none is above its target size.
func (c *compactor) compact(db *badger.DB) (err error) {
	// Flatten calls proceed before each step, through watch.Infof. It checks the previous step, and decides whether
	// another is needed and safe.
	var begun, behind bool
	c.proceed = func() bool {
		if err = c.endStep(); err != nil {
			return false
		}
		levels := db.Levels()
		if !c.isFull(db, levels[0]) && !slices.ContainsFunc(levels[1:], func(l badger.LevelInfo) bool { return l.Score >= 1 }) {
			return false
		}

		// Flatten prefers level 0, so steady writes would starve the levels below.
		// Once level 0 has tables again, commits wait until the compaction ends.
		if begun && !behind && levels[0].NumTables > 0 {
			behind = true
			c.writes.Lock()
		}

		begun, err = true, prepareStep(db, levels, begun)
		if err != nil {
			return false
		}
		c.beginStep(db)
		return true
	}

	// Flatten needs a goroutine of its own, because watch.Infof stops it with runtime.Goexit. The assignment then
	// never happens, and err keeps the value that proceed gave it.
	done := make(chan struct{})
	go func() {
		defer close(done)
		err = mapped.Guard(func() error { return db.Flatten(1) })
	}()
	<-done

	err = cmp.Or(c.endStep(), err)
	c.proceed = nil
	if behind {
		c.writes.Unlock()
	}
	return err
}

// prepareStep checks the free space and the tables for Flatten's next step.
func prepareStep(db *badger.DB, levels []badger.LevelInfo, begun bool) error {
	// The first step merges level 0 into the base level. A later one may also merge the next level in use into the one below.
	deepest := slices.IndexFunc(levels, func(l badger.LevelInfo) bool { return l.IsBaseLevel })
	if begun {
		deepest = max(deepest, 1+slices.IndexFunc(levels, func(l badger.LevelInfo) bool { return l.Level > 0 && l.Size > 0 }))
	}
	need := 2 * db.Opts().MemTableSize // for the commits meanwhile
	for _, l := range levels[:min(deepest+1, len(levels))] {
		need += l.Size
	}
	if err := volume.CheckSpace(db.Opts().Dir, need); err != nil {
		return err
	}
	return verifyTables(db, func(t badger.TableInfo) bool { return t.Level <= deepest })
}
