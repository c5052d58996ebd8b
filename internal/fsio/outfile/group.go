package outfile

import (
	"cmp"
	"os"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// fsyncsMax is how many files are synced singly at a time. A journal joins concurrent fsyncs into one commit.
	fsyncsMax = 64
	// Fewer than roundSizeMin files are synced singly, so that a small download never waits for other programs' data.
	roundSizeMin = 128
	// After slowRoundsMax rounds longer than slowRound, files are synced singly again: another program keeps writing.
	slowRound     = 2 * time.Second
	slowRoundsMax = 2
)

// A Group makes many files durable in rounds that sync their whole file system, where that is as safe as fsync.
type Group struct {
	waiting    map[*os.File]func(error) error
	running    errgroup.Group // at most one round
	size       int
	slowRounds int
	syncVolume func(*os.File) error // syncFileSystem outside tests
}

// NewGroup returns a Group, which must be flushed.
func NewGroup() *Group {
	return &Group{waiting: make(map[*os.File]func(error) error), size: groupSize(), syncVolume: syncFileSystem}
}

// Add takes a file or folder, and starts a round in the background if the group is full. explain gets the result of
// its sync. An error is that of an earlier round, and every later Flush repeats it.
func (g *Group) Add(f *os.File, explain func(error) error) error {
	g.waiting[f] = explain
	if len(g.waiting) < g.size {
		return nil
	}
	return g.start()
}

// Flush returns when all files are synced and closed.
func (g *Group) Flush() error { return cmp.Or(g.start(), g.running.Wait()) }

// start begins a round once the previous one has ended.
func (g *Group) start() error {
	err := g.running.Wait()
	files := g.waiting
	g.waiting = make(map[*os.File]func(error) error)
	g.running.Go(func() error {
		if runtime.GOOS == "darwin" {
			return flushOnce(files, fsync, syncAny)
		}
		return g.round(files)
	})
	return err
}

// round syncs and closes files. A large round syncs each file system once, and then only asks each file for its write
// error. A failure of syncVolume may concern any file, so the files of that file system are then synced singly.
func (g *Group) round(files map[*os.File]func(error) error) (err error) {
	var singles errgroup.Group
	singles.SetLimit(fsyncsMax)
	synced := make(map[uint64]bool)
	for f, explain := range files {
		device, ok := deviceOf(f)
		if _, tried := synced[device]; ok && !tried && len(files) >= roundSizeMin && g.slowRounds < slowRoundsMax {
			began := time.Now()
			synced[device] = isSyncable(f) && g.syncVolume(f) == nil
			if time.Since(began) > slowRound {
				g.slowRounds++
			}
		}

		if ok && synced[device] {
			err = cmp.Or(err, explain(cmp.Or(writebackError(f), f.Close())))
		} else {
			singles.Go(func() error { return explain(cmp.Or(syncAny(f), f.Close())) })
		}
	}
	return cmp.Or(err, singles.Wait())
}

// flushOnce is the round of macOS. Each file is pushed to its drive, and then one flush of the drive's cache, which is
// the slow part, covers them all.
func flushOnce(files map[*os.File]func(error) error, push, flush func(*os.File) error) (err error) {
	var pushes errgroup.Group
	pushes.SetLimit(fsyncsMax)
	drives := make(map[uint64]*os.File) // a file of each, since a folder may take no flush
	for f, explain := range files {
		device, known := deviceOf(f)
		folder := isFolder(f)
		if known && (drives[device] == nil || !folder) {
			drives[device] = f
		}
		pushes.Go(func() error {
			switch {
			case !known:
				return explain(flush(f))
			case folder:
				return explain(folderError(push(f)))
			}
			return explain(push(f))
		})
	}
	err = pushes.Wait()

	for _, f := range drives {
		if failure := flush(f); failure != nil {
			err = cmp.Or(err, files[f](failure))
		}
	}

	for f := range files {
		err = cmp.Or(err, f.Close())
	}
	return err
}

func isFolder(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.IsDir()
}

func syncAny(f *os.File) error {
	if isFolder(f) {
		return SyncFolder(f)
	}
	return Sync(f)
}
