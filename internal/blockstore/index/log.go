package index

import (
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/blockstore/mapped"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// Sizes of badger's log in bytes.
const (
	// entryCostMax exceeds the size of an entry besides its key: the value, and 35 for header, version and checksum.
	entryCostMax = 80
	// fullLogMin is less than the log of a full memtable, which spends up to 100 more bytes on each entry.
	fullLogMin = memTableSize / 2
	// The kernel takes space for a whole folio at its first write. A folio is a power of two between these, and aligned.
	folioSizeMin = 64 << 10
	folioSizeMax = 2 << 20
)

// logSpace allocates badger's write-ahead log ahead of each commit. The log is a sparse file that badger writes
// through a map on a goroutine of its own, so a page without disk space would end the process.
type logSpace struct {
	dir       string
	number    int   // of the current log
	written   int64 // bytes of it, at most
	allocated int64 // bytes of it
	last      int64 // bytes of the last commit, at most
}

// findLog returns the space of the log that badger has just begun in dir.
func findLog(dir string) (*logSpace, error) {
	entries, err := os.ReadDir(dir)
	l := &logSpace{dir: dir}
	for _, e := range entries {
		var number int
		if _, err := fmt.Sscanf(e.Name(), "%d.mem", &number); err == nil {
			l.number = max(l.number, number)
		}
	}
	return l, err
}

func (l *logSpace) path(number int) string {
	return filepath.Join(l.dir, fmt.Sprintf("%05d.mem", number))
}

// reserve precedes a commit of up to size bytes. The error is volume.ErrFull if the disk has no space for it.
func (l *logSpace) reserve(size int64) error {
	err := l.follow()
	if err == nil {
		err = l.allocate(size + entryCostMax) // badger adds an entry that ends the transaction
	}
	if volume.IsFull(err) {
		return fmt.Errorf("%w: %w", volume.ErrFull, err)
	}
	return err
}

// follow moves on to the next log if the last commit has begun it.
func (l *logSpace) follow() error {
	if l.written < fullLogMin {
		return nil
	}
	info, err := os.Stat(l.path(l.number + 1))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && info.Size() > 0 {
		l.number, l.written, l.allocated = l.number+1, l.last, 0
	}
	return err
}

func (l *logSpace) allocate(size int64) error {
	end := min(l.written, memTableSize) + size // no commit begins beyond the size of a memtable
	if end > l.allocated {
		if err := mapped.Allocate(l.path(l.number), wholeFolios(end)); err != nil {
			return err
		}
		l.allocated = wholeFolios(end)
	}
	if l.written >= fullLogMin {
		// This commit may flush the memtable, and begin the next log. Badger takes an empty file for a new one.
		if err := volume.CheckSpace(l.dir, flushSpaceMin); err != nil {
			return err
		}
		if err := mapped.Allocate(l.path(l.number+1), wholeFolios(size)); err != nil {
			return err
		}
	}
	l.written, l.last = l.written+size, size
	return nil
}

// wholeFolios returns the end of the largest folio that may hold the last of size bytes, and the zeros that badger
// writes behind them.
func wholeFolios(size int64) int64 {
	size += entryCostMax
	if size > folioSizeMax {
		return (size + folioSizeMax - 1) / folioSizeMax * folioSizeMax
	}
	return max(folioSizeMin, int64(1)<<bits.Len64(uint64(size-1)))
}
