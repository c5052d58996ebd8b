// Package burst caches an index on disk while it is read heavily, as during the transfer of a large folder. At other
// times it holds no memory.
//
// A sequential scan reads an entry about twenty times as fast as a lookup does. So once the lookups of a burst have
// cost as much as a scan would, the cache loads the whole index, and then also knows the absent keys.
//
// Invariant: Get returns a value that the disk has had during the call.
package burst

import (
	"hash/maphash"
	"sync"
	"time"
	"unsafe"

	"github.com/p2pnode/p2pnode/internal/base/memsize"
)

const (
	// A burst lasts while each period has getsMin lookups.
	period  = 10 * time.Second
	getsMin = 4096
	// scanGain is how many entries a scan reads for the cost of one lookup.
	scanGain = 20
	// sizeMax bounds the bytes of keys and values.
	sizeMax = 48 << 20
)

// Disk is the index behind a Cache. The zero V stands for no entry. Len and Scan must not call the cache.
type Disk[V any] interface {
	Get(key string) (V, error)
	// Len estimates the number of entries.
	Len() int
	// Scan visits all entries while visit returns true.
	Scan(visit func(key string, value V) bool) error
}

type state int

const (
	idle      state = iota
	filling         // lookups fill the cache, until a scan is cheaper
	complete        // a key without an entry is absent
	scattered       // only lookups fill the cache: the index is too large or unreadable
)

// Cache is safe for concurrent use, with one Write at a time. The zero value is ready.
type Cache[V comparable] struct {
	mu      sync.Mutex // guards all fields; held during a scan
	state   state
	began   time.Time // of the period, while idle
	gets    int       // in the period
	misses  int       // in the burst
	limit   int       // of entries
	seeds   [2]maphash.Seed
	entries map[[2]uint64]V
	writing map[string]V // the changes of a running Write
	version uint64       // rises when the disk may have changed
	timer   *time.Timer
}

// hash is secret, so that no peer can make two keys collide.
func (c *Cache[V]) hash(key string) [2]uint64 {
	return [2]uint64{maphash.String(c.seeds[0], key), maphash.String(c.seeds[1], key)}
}

// Get returns the value of a key.
func (c *Cache[V]) Get(disk Disk[V], key string) (V, error) {
	c.mu.Lock()
	c.count(disk)
	_, changing := c.writing[key]
	if c.state == idle || changing {
		c.mu.Unlock()
		return disk.Get(key)
	}

	if value, known := c.entries[c.hash(key)]; known || c.state == complete {
		c.mu.Unlock()
		return value, nil
	}

	// Read the disk without the lock. The value is cached only if no Write or Drop has begun meanwhile.
	c.misses++
	version := c.version
	c.mu.Unlock()
	value, err := disk.Get(key)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && c.version == version {
		c.set(key, value)
	}
	return value, err
}

// count notes a lookup, and begins a burst or a scan if one is due.
func (c *Cache[V]) count(disk Disk[V]) {
	c.gets++
	switch {
	case c.state == idle && time.Since(c.began) > period:
		c.began, c.gets = time.Now(), 0
	case c.state == idle && c.gets >= getsMin:
		c.state = filling
		c.gets = 0
		c.misses = getsMin
		c.entries = make(map[[2]uint64]V)
		c.seeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}
		c.limit = int(memsize.Fit(sizeMax)) / int(unsafe.Sizeof([2]uint64{})+unsafe.Sizeof(*new(V)))
		c.timer = time.AfterFunc(period, c.endPeriod)
	case c.state == filling && c.gets%(getsMin/16) == 1: // Len may cost as much as a lookup
		if n := disk.Len(); n > c.limit {
			c.state = scattered
		} else if n <= scanGain*c.misses {
			c.scan(disk, n)
		}
	}
}

// scan loads the whole index. If that exceeds the limit, set changes the state to scattered, which ends the scan.
func (c *Cache[V]) scan(disk Disk[V], size int) {
	c.state, c.entries = complete, make(map[[2]uint64]V, size)
	if disk.Scan(func(key string, value V) bool { c.set(key, value); return c.state == complete }) != nil {
		c.state = scattered // the lookups report the error
		clear(c.entries)
	}
}

func (c *Cache[V]) set(key string, value V) {
	if c.state == complete && value == *new(V) { // else a long burst would keep every key that was ever deleted
		delete(c.entries, c.hash(key))
		return
	}
	if len(c.entries) >= c.limit {
		c.state = scattered
		clear(c.entries)
	}
	c.entries[c.hash(key)] = value
}

// Write calls commit, which makes the changes on the disk.
func (c *Cache[V]) Write(changes map[string]V, commit func() error) error {
	// During the commit, Get reads the changing keys from the disk, since the cached values may be outdated.
	c.mu.Lock()
	c.writing = changes
	c.version++
	c.mu.Unlock()

	err := commit()

	c.mu.Lock()
	defer c.mu.Unlock()
	c.writing = nil
	if err != nil {
		c.drop()
	}
	if c.state != idle {
		for key, value := range changes {
			c.set(key, value)
		}
	}
	return err
}

func (c *Cache[V]) endPeriod() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gets < getsMin {
		c.drop()
		return
	}
	c.gets = 0
	c.timer.Reset(period)
}

// Drop ends a burst. Call it when the disk is closed or replaced.
func (c *Cache[V]) Drop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop()
}

func (c *Cache[V]) drop() {
	if c.timer != nil {
		c.timer.Stop()
	}
	c.state, c.gets, c.entries = idle, 0, nil
	c.version++
}
