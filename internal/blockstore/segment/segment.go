// Package segment stores blocks in append-only files called segments.
// Each is a valid CARv1 file that any IPFS tool can read.
//
//	N.car   header | section | section | ...
//	section varint(n) | CID | bytes          n = length of CID and bytes together
//
// Package index records which blocks are live and where; package disk does group commit and caching. Read segment.go
// first, then writer.go for appends and scan.go for recovery.
//
// Invariant: a section's CID serves as its magic number and checksum. Scan accepts only sections that hash to their
// CID, so a torn tail starts after the last valid section. A caller that reads at an offset must verify the bytes.
// Data is on disk when Append returns without an error.
//
// Source: https://ipld.io/specs/transport/car/carv1/
package segment

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/internal/fsio/reflink"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// HeaderSize is where the first section of a segment begins, in bytes.
const HeaderSize = int64(len(car.NoRoots))

// OpenMax is how many idle segment files are kept open for reading.
const OpenMax = 128

const suffix = ".car"

// ErrGone means that the segment was removed.
var ErrGone = errors.New("segment no longer exists")

// Set is the segments of a folder, numbered from 1. Files are opened on demand and their readers are counted, so
// that a file is removed only after its last reader is done. Windows cannot remove an open file.
type Set struct {
	dir    string
	clones func() bool // asked late, since the folder may not exist at first

	mu    sync.Mutex // guards the following, and every file's fields
	all   map[uint32]*file
	opens int
	clock uint64
}

// file is one segment. Its fields belong to the set's mutex.
type file struct {
	number uint32
	size   int64    // bytes that are written and synced
	handle *os.File // nil while the file is closed
	refs   int      // readers at work
	used   uint64   // when it was last acquired, in acquisitions
	doomed bool     // to be removed when the last reader is done
}

// Name returns the file name of segment n.
func Name(n uint32) string { return fmt.Sprintf("%08d", n) + suffix }

// Number returns the number in a file name, and whether the name is that of a segment.
func Number(name string) (uint32, bool) {
	digits, isSegment := strings.CutSuffix(name, suffix)
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), isSegment && err == nil && n > 0
}

// List finds the segments of dir, without opening one. There are none if there
// is no such folder.
func List(dir string) (*Set, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("list segments: %w", err)
	}
	s := &Set{dir: dir, all: make(map[uint32]*file)}
	s.clones = sync.OnceValue(func() bool { return reflink.Likely(dir) })
	for _, e := range entries {
		n, ok := Number(e.Name())
		if !ok {
			continue // not ours
		}
		info, err := e.Info()
		if err != nil {
			return nil, fmt.Errorf("list segments: %w", err)
		}
		s.all[n] = &file{number: n, size: info.Size()}
	}
	return s, nil
}

// Close closes all files; no read may be running. Writers close their own.
func (s *Set) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.all {
		s.closeFile(f)
	}
}

// Path returns the path of segment n, be it there or not.
func (s *Set) Path(n uint32) string {
	return filepath.Join(s.dir, Name(n))
}

// Numbers returns the numbers of all segments, ascending.
func (s *Set) Numbers() []uint32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	ns := make([]uint32, 0, len(s.all))
	for n, f := range s.all {
		if !f.doomed {
			ns = append(ns, n)
		}
	}
	slices.Sort(ns)
	return ns
}

// Size returns the bytes of segment n; false if there is none of that number.
func (s *Set) Size(n uint32) (int64, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, ok := s.all[n]
	if !ok || f.doomed {
		return 0, false
	}
	return f.size, true
}

// Total returns the number of segments and their bytes. Those that are still
// read, although they were removed, count.
func (s *Set) Total() (count int, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.all {
		count, size = count+1, size+f.size
	}
	return count, size
}

// ReadAt fills p with the bytes of segment n at off, like io.ReaderAt. It
// verifies nothing. The error is ErrGone if the segment was removed.
func (s *Set) ReadAt(n uint32, p []byte, off int64) (int, error) {
	f, err := s.acquire(n)
	if err != nil {
		return 0, err
	}
	defer s.release(n)
	return f.ReadAt(p, off)
}

// Remove removes segment n once its running reads have ended; new reads fail at once. The removal is not durable
// before Sync.
func (s *Set) Remove(n uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, ok := s.all[n]
	if !ok || f.doomed {
		return
	}
	f.doomed = true
	if f.refs == 0 {
		s.drop(f)
	}
}

// Sync makes the creation and removal of segments durable.
func (s *Set) Sync() error { return volume.SyncDir(s.dir) }

// Trim truncates segment n to size, and makes the rest durable.
func (s *Set) Trim(n uint32, size int64) error {
	f, err := os.OpenFile(s.Path(n), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if had, _ := s.Size(n); size < had {
		if err := f.Truncate(size); err != nil {
			return err
		}
		s.resize(n, size)
	}
	return volume.SyncData(f)
}

// acquire returns the file of segment n for reading until release.
func (s *Set) acquire(n uint32) (*os.File, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, ok := s.all[n]
	if !ok || f.doomed {
		return nil, ErrGone
	}
	if f.handle == nil {
		h, err := os.Open(s.Path(n))
		if err != nil {
			return nil, fmt.Errorf("open segment %d: %w", n, err)
		}
		f.handle = h
		s.opens++
	}
	s.clock++
	f.refs, f.used = f.refs+1, s.clock
	s.closeIdle()
	return f.handle, nil
}

// release ends a read that acquire began.
func (s *Set) release(n uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.all[n]
	f.refs--
	if f.refs == 0 && f.doomed {
		s.drop(f)
	}
}

// drop takes away a doomed segment. If the file cannot be removed now, the
// next List finds it again.
func (s *Set) drop(f *file) {
	s.closeFile(f)
	os.Remove(s.Path(f.number))
	delete(s.all, f.number)
}

// closeIdle closes the file that was not used for the longest time, if there
// are too many. Callers hold mu.
func (s *Set) closeIdle() {
	if s.opens <= OpenMax {
		return
	}
	var oldest *file
	for _, f := range s.all {
		if f.handle != nil && f.refs == 0 && (oldest == nil || f.used < oldest.used) {
			oldest = f
		}
	}
	if oldest != nil {
		s.closeFile(oldest)
	}
}

func (s *Set) closeFile(f *file) {
	if f.handle != nil {
		f.handle.Close() // opened for reading: nothing to lose
		f.handle = nil
		s.opens--
	}
}

// add records a new segment.
func (s *Set) add(n uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[n] = &file{number: n, size: HeaderSize}
}

// resize records that segment n now has size bytes.
func (s *Set) resize(n uint32, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[n].size = size
}
