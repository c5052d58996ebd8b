package burst

import (
	"errors"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

type disk struct {
	entries     map[string]int
	gets, scans int
	afterGet    func()
	scanErr     error
}

func newDisk(size int) *disk {
	d := &disk{entries: make(map[string]int), afterGet: func() {}}
	for i := range size {
		d.entries[strconv.Itoa(i)] = i + 1
	}
	return d
}

func (d *disk) Len() int { return len(d.entries) }

func (d *disk) Get(key string) (int, error) {
	d.gets++
	defer d.afterGet()
	return d.entries[key], nil
}

func (d *disk) Scan(visit func(string, int) bool) error {
	if d.scans++; d.scanErr == nil {
		maps.All(d.entries)(visit)
	}
	return d.scanErr
}

func TestScansOnlyWhenItPays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 200_000
		d, c := newDisk(size), new(Cache[int])
		for i := range 2 * size { // half are absent
			if c.Get(d, strconv.Itoa(i)); d.scans > 0 && i < size/scanGain {
				t.Fatalf("a scan after %d lookups", i)
			}
		}
		if d.scans != 1 || d.gets > 2*size/scanGain {
			t.Errorf("%d scans and %d lookups", d.scans, d.gets)
		}
		for range 2 * getsMin {
			time.Sleep(period / 100)
			synctest.Wait()
			c.Get(d, "0")
		}
		if c.entries != nil {
			t.Error("a trickle of lookups keeps the cache")
		}
	})
}

func TestDeletedKeysTakeNoMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, c := newDisk(10), new(Cache[int])
		defer c.Drop()
		for i := range 2 * getsMin {
			key := strconv.Itoa(-1 - i)
			c.Get(d, key)
			c.Write(map[string]int{key: 0}, func() error { return nil })
		}
		if len(c.entries) != d.Len() {
			t.Errorf("the cache of %d entries has %d", d.Len(), len(c.entries))
		}
	})
}

// Reads overlap writes in both orders, and writes and scans fail.
func TestAgreesWithDisk(t *testing.T) {
	for seed := range uint64(8) {
		rng, d, c := rand.New(rand.NewPCG(seed, 0)), newDisk(100), new(Cache[int])
		if seed&1 != 0 {
			d.scanErr = errors.New("damaged")
		}
		var key string
		check := func() {
			want := d.entries[key]
			if got, _ := c.Get(d, key); got != want {
				t.Fatalf("seed %d: %s is %d, want %d", seed, key, got, want)
			}
		}
		write := func() {
			d.afterGet = func() {}
			changes := map[string]int{key: rng.IntN(3)}
			c.Write(changes, func() error {
				check()
				maps.Copy(d.entries, changes)
				if check(); rng.IntN(5000) == 0 {
					return errors.New("failed, but written")
				}
				return nil
			})
		}
		for range 10 * getsMin {
			if seed&2 != 0 {
				c.limit = 150
			}
			switch key = strconv.Itoa(rng.IntN(200)); rng.IntN(4) {
			case 0:
				write()
			case 1:
				d.afterGet = write
			}
			check()
		}
		c.Drop()
	}
}
