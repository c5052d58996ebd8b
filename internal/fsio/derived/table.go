package derived

import (
	"strings"
	"sync/atomic"

	"github.com/p2pnode/p2pnode/internal/base/burst"
)

type state int

const (
	lost state = iota
	building
	ready
)

// Table maps keys to values. The empty value stands for no entry.
type Table struct {
	db     *DB
	prefix string // of its keys on the disk

	state  state
	recent map[string]string // overrides the disk
	onDisk bool              // the disk may have entries
	used   bool              // this build knows the table, and so keeps it current

	cache *burst.Cache[shared]   // of the disk; nil for none
	last  atomic.Pointer[lookup] // without a cache; a walk asks several questions about each block
}

// A lookup is an entry as one version of the disk had it.
type lookup struct {
	version    uint64
	key, value string
}

// Cached gives the table a cache while it is read heavily, and returns it. That suits a table with few distinct values.
func (t *Table) Cached() *Table {
	t.db.mu.Lock()
	defer t.db.mu.Unlock()
	t.cache = new(burst.Cache[shared])
	return t
}

// Ready reports whether the table is complete.
func (t *Table) Ready() bool {
	t.db.mu.RLock()
	defer t.db.mu.RUnlock()
	return t.state == ready
}

// Rebuild empties the table and has fill set its entries. Meanwhile reads see a part of them, so the owner keeps other
// users out. After an error the table is lost.
func (t *Table) Rebuild(fill func() error) error {
	t.setState(building)
	if t.Scan("", func(key, _ string) bool { t.Set(key, ""); return true }) != nil {
		t.setState(building) // the failure has emptied it
	}
	if err := fill(); err != nil {
		t.Drop()
		return err
	}
	t.db.mu.Lock()
	defer t.db.mu.Unlock()
	if t.state == lost {
		return ErrLost
	}
	t.state = ready
	return nil
}

// Drop makes the table lost, when it may differ from the source.
func (t *Table) Drop() { t.setState(lost) }

func (t *Table) setState(s state) {
	t.db.mu.Lock()
	defer t.db.mu.Unlock()
	t.state, t.recent = s, make(map[string]string)
}

// Get returns the value of a key. The only error is ErrLost.
func (t *Table) Get(key string) (_ string, err error) {
	// The disk is read without the lock, and acquire keeps it open meanwhile.
	t.db.mu.RLock()
	value, known := t.recent[key]
	state := t.state
	disk := stored{t.db.disk, t.prefix}
	cache := t.cache
	version := t.db.version
	onDisk := t.onDisk && !known && t.db.written.mayHave(key)
	if onDisk {
		disk.disk.acquire()
		defer disk.disk.release()
	}
	t.db.mu.RUnlock()

	if state == lost {
		return "", ErrLost
	}
	if !onDisk {
		return value, nil
	}

	if cache == nil {
		value, err = t.read(disk, version, key)
	} else {
		var cached shared
		cached, err = cache.Get(disk, key)
		if cached != (shared{}) {
			value = cached.Value()
		}
	}
	if err != nil {
		return "", t.db.fail(disk.disk)
	}
	return value, nil
}

// read looks up a key on the disk, unless it was the last one.
func (t *Table) read(disk stored, version uint64, key string) (string, error) {
	if last := t.last.Load(); last != nil && last.version == version && last.key == key {
		return last.value, nil
	}
	value, err := disk.read(key)
	if err == nil {
		t.last.Store(&lookup{version, key, value})
	}
	return value, err
}

// write commits the recent changes. mu is held.
func (t *Table) write() error {
	commit := func() error { return t.db.disk.write(t.prefix, t.recent) }
	if t.cache == nil {
		return commit()
	}
	changes := make(map[string]shared, len(t.recent))
	for key, value := range t.recent {
		changes[key] = share(value)
	}
	return t.cache.Write(changes, commit)
}

// Set changes an entry. It does nothing in a lost table.
func (t *Table) Set(key, value string) {
	t.db.mu.Lock()
	defer t.db.mu.Unlock()
	if t.state == lost {
		return
	}
	t.db.changes -= len(t.recent)
	if value == "" && !t.onDisk {
		delete(t.recent, key)
	} else {
		t.recent[key] = value
	}
	t.db.changes += len(t.recent)
	if t.db.changes >= recentMax {
		t.db.flush()
	}
}

// Scan visits a snapshot of the entries whose keys have a prefix, in no order, while visit returns true. It looks at all
// recent changes of the table, so it suits whole lists. The only error is ErrLost.
func (t *Table) Scan(prefix string, visit func(key, value string) bool) (err error) {
	// The recent changes and the disk are taken at one moment, since a flush moves entries from one to the other.
	recent := make(map[string]string)
	var stored snapshot
	t.db.mu.RLock()
	for key, value := range t.recent {
		if strings.HasPrefix(key, prefix) {
			recent[key] = value
		}
	}
	state, disk := t.state, t.db.disk
	if t.onDisk {
		disk.acquire()
		defer disk.release()
		stored, err = disk.snapshot(t.prefix + prefix)
	}
	t.db.mu.RUnlock()
	if err != nil {
		return t.db.fail(disk)
	}
	if stored != nil {
		defer stored.close()
	}
	if state == lost {
		return ErrLost
	}

	for key, value := range recent {
		if value != "" && !visit(key, value) {
			return nil
		}
	}
	if stored == nil {
		return nil
	}

	err = stored.visitAll(func(key, value string) bool {
		key = key[len(t.prefix):]
		_, changed := recent[key]
		return changed || visit(key, value)
	})
	if err != nil {
		return t.db.fail(disk)
	}
	return nil
}
