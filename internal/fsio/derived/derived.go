// Package derived keeps indexes that can be rebuilt from a source, the repo's state, so that a start need not read it.
//
// A [Table] is a map of strings. Recent changes stay in memory, and the others are in a Pebble database that a small repo never
// creates. Nothing is synced. Instead Close writes a seal, which fingerprints the source's files and its own. A kill, a
// power loss, damage, or a change of the source by another build breaks the seal, and all tables are then lost.
//
// Invariant: a table has every entry that was set since its last Rebuild began, or its reads fail with [ErrLost].
package derived

import (
	"errors"
	"path/filepath"
	"sync"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

const (
	// recentMax bounds the changes in memory, to about 4 MB. Most downloads read their entries before they leave.
	recentMax = 32 << 10
	// sealedMax is how many changes the seal itself carries, which spares a short command the database's compactions.
	sealedMax = 1000
	// spaceMin is the free space in bytes that a write needs, since a compaction may follow.
	spaceMin = 64 << 20
	// compactionSpaceMin is the free space in bytes at which a compaction is given up.
	compactionSpaceMin = spaceMin / 2
)

// ErrLost means that a table must be rebuilt.
var ErrLost = errors.New("the index is lost")

// Options say where a DB lies. All fields are required.
type Options struct {
	Dir    string                 // its folder
	Source string                 // the source's folder, which is opened after the DB and closed before it
	Room   func(need int64) error // refuses a write; the changes then stay in memory
}

// DB is a set of tables. The zero DB lies in memory alone. The methods of both are safe for concurrent use.
type DB struct {
	o Options

	mu      sync.RWMutex // guards the following fields and the tables; held across I/O
	tables  map[string]*Table
	disk    disk   // nil until it is needed
	written *bloom // nil unless this process has created the disk
	changes int    // since the last flush
	version uint64 // of the disk; it rises with each flush
}

// Open returns the sealed tables, or none if the seal is broken.
func Open(o Options) *DB {
	db := &DB{o: o}
	if db.unseal() != nil {
		db.discard()
	}
	return db
}

// Table returns the table of a name. A new one is lost. A table whose encoding changes needs a new name.
func (db *DB) Table(name string) *Table {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.tables == nil {
		db.tables = make(map[string]*Table)
	}
	if db.tables[name] == nil {
		db.tables[name] = &Table{db: db, prefix: name + "/"}
	}
	db.tables[name].used = true
	return db.tables[name]
}

// Close seals the tables, which must agree with the closed source. If that fails, the next Open finds them lost.
func (db *DB) Close() {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.changes > sealedMax {
		db.flush()
	}
	whole := db.disk == nil || db.disk.close() == nil
	if whole && db.o.Dir != "" {
		_ = db.seal()
	}
	db.o.Dir, db.disk = "", nil
	db.discard()
}

// diskDir differs from the folder of the LevelDB that release 0.4.0 kept here, so each breaks the other's seal.
func (db *DB) diskDir() string { return filepath.Join(db.o.Dir, "pebble") }

func (db *DB) openDisk() (err error) {
	room := db.o.Room
	db.disk, err = openDisk(db.diskDir(), func() error { return room(compactionSpaceMin) })
	return err
}

// flush moves the recent changes to the disk. They stay in memory if the disk has no room or the write fails.
func (db *DB) flush() {
	db.changes = 0
	db.version++
	if db.o.Dir == "" || db.o.Room(spaceMin) != nil {
		return
	}
	if db.disk == nil {
		if db.openDisk() != nil {
			return
		}
		db.written = newBloom()
	}

	for _, t := range db.tables {
		if len(t.recent) == 0 {
			continue
		}
		for key, value := range t.recent {
			if value != "" {
				db.written.add(key)
			}
		}
		t.onDisk = true
		if t.write() == nil {
			t.recent = make(map[string]string)
		}
	}
}

// fail discards all tables after a failed read of d, unless another reader has.
func (db *DB) fail(d disk) error {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.disk == d {
		db.discard()
	}
	return ErrLost
}

// Discard makes all tables lost, when they may differ from the source.
func (db *DB) Discard() {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.discard()
}

func (db *DB) discard() {
	if db.disk != nil {
		db.disk.abandon()
	}
	if db.o.Dir != "" && outfile.RemoveAll(db.o.Dir) != nil {
		db.o.Dir = "" // old entries must not come back
	}
	db.disk, db.written, db.changes = nil, nil, 0
	for _, t := range db.tables {
		t.state, t.recent, t.onDisk = lost, nil, false
		if t.cache != nil {
			t.cache.Drop()
		}
	}
}
