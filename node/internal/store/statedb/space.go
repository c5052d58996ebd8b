package statedb

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// Free space in bytes.
const (
	// SpaceReserve is what ordinary commits and compactions leave free: the table of a full memtable, and the 8 MiB
	// without which the block index takes no deletion.
	SpaceReserve = MemTableSize + 8<<20
	// SpaceMin is what the writes that free space leave free: enough for the manifest, and for the next start.
	SpaceMin = 1 << 20
)

// reclaimSizeMin is the size in bytes below which Reclaim leaves a prefix to Pebble's own compactions.
const reclaimSizeMin = 1 << 20

// tidySizeMax is the size in bytes up to which Tidy rewrites the database, while all writers wait.
const tidySizeMax = 16 << 20

// A compactionMode says who starts an instance's compactions.
type compactionMode int

const (
	automatic compactionMode = iota // Pebble, which leaves the reserve alone
	onRequest                       // Erase or Reclaim, which free space in the end
	tidying                         // Tidy, which also compresses the tables
)

// roomToCompact is asked before each table of a compaction.
func (db *DB) roomToCompact(mode compactionMode) error {
	var err error
	switch {
	case mode == automatic:
		err = volume.CheckSpace(db.o.Dir, SpaceReserve+tableSize)
	case db.o.Room != nil:
		err = db.o.Room(SpaceMin + tableSize)
	}
	if errors.Is(err, volume.ErrFull) {
		return err
	}
	return nil // the write reports any other fault
}

// Reclaim gives back the space of the deleted entries with one of the prefixes. Pebble would keep it until further
// writes happen to cause a compaction there. The cost follows the entries that remain, and other writers wait meanwhile.
func (db *DB) Reclaim(prefixes []string) error { return db.reclaim(prefixes, onRequest) }

// Tidy is Reclaim for all keys of a small datastore, in which deleted entries can outweigh the others.
func (db *DB) Tidy() error { return db.reclaim([]string{"/"}, tidying) }

func (db *DB) reclaim(prefixes []string, mode compactionMode) error {
	return db.withTurn(func() error {
		if err := db.prepareWrite(); err != nil {
			return err
		}

		// The estimate knows only tables. The log is at most as large as a memtable, or as one large commit.
		size := db.instance.pebble.Metrics().WAL.Size
		var raw [][]byte
		for _, p := range prefixes {
			inTables, err := db.instance.pebble.EstimateDiskUsage([]byte(p), failstop.PrefixEnd([]byte(p)))
			if err != nil {
				return db.noteDamage(err)
			}
			size += inTables
			raw = append(raw, []byte(p))
		}
		isTooLarge := mode == tidying && size > tidySizeMax
		if size < reclaimSizeMin || isTooLarge {
			return nil
		}
		return db.rewrite(raw, mode)
	})
}

// removeUnfinishedTables removes the output of a flush or a compaction that has failed or was killed. Pebble would do so
// only after it has flushed the log again, for which these tables may take the very space.
//
// They are the tables above all that the manifest lists. A lower one may be the input of a compaction, and needed
// if the manifest's last record is not durable.
func (in *instance) removeUnfinishedTables() {
	tables, err := in.tables()
	if err != nil {
		return
	}
	var highest uint64
	for _, t := range tables {
		highest = max(highest, uint64(t.BackingSSTNum))
	}

	entries, _ := os.ReadDir(in.dir) // what stays only takes space
	for _, e := range entries {
		if number, isTable := fileNumber(e.Name(), tableExt); isTable && number > highest {
			_ = outfile.Remove(filepath.Join(in.dir, e.Name()))
		}
	}
}

// removeLogs removes the logs of a closed database whose commits are all in tables. Backup programs leave out *.log,
// and Pebble keeps several old logs for reuse.
func removeLogs(dir string) {
	l, _ := list(dir) // a log that stays is not needed
	for _, log := range l.logs {
		_ = outfile.Remove(filepath.Join(dir, log))
	}
}
