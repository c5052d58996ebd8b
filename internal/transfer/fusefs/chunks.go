//go:build linux || darwin

package fusefs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	gofs "github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/memsize"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// The kernel asks for small parts, out of order, and from several threads of one program. So no reader has a stream of its
// own. Files are cut into chunks, of which the mount keeps the latest. A chunk that is read right after its predecessor
// continues a streak, and as many chunks as the streak has are fetched ahead. So a reader that stops has wasted no more
// than it has read.

const (
	chunkSize = 256 << 10 // bytes; the leaves of all usual profiles are multiples
	// aheadMax bounds the chunks that are fetched ahead of one reader.
	aheadMax = 64
	// behindMax is how many chunks a streak leaves in memory. The kernel has cached those before them.
	behindMax = 4
	// chunksSizeMax bounds the chunks of a mount in bytes, but for those that a request waits for.
	chunksSizeMax = 64 << 20
	// failureTime is how long a failed read fails again at once. The kernel repeats it, which would double the timeout.
	failureTime = time.Second
)

var errWrongSize = errors.New("the file's size is not the one that its folder declares")

type file struct {
	node
	failure atomic.Pointer[failure] // the latest
}

type failure struct {
	index int64 // of the chunk
	at    time.Time
}

var (
	_ gofs.NodeOpener   = (*file)(nil)
	_ gofs.NodeReleaser = (*file)(nil)
	_ gofs.NodeReader   = (*file)(nil)
)

// Open returns the file's version as its handle, and holds that until Release.
func (f *file) Open(context.Context, uint32) (gofs.FileHandle, uint32, syscall.Errno) {
	v := f.seen.Load().version
	f.m.hold(v)
	f.failure.Store(nil)
	return v, fuse.FOPEN_KEEP_CACHE, 0
}

func (f *file) Release(_ context.Context, handle gofs.FileHandle) syscall.Errno {
	handle.(*version).drop()
	return 0
}

// Read fills dest or fails, since the kernel would take fewer bytes for the end of the file.
func (f *file) Read(request context.Context, _ gofs.FileHandle, dest []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	e := f.seen.Load()
	dest = dest[:min(int64(len(dest)), max(0, int64(e.link.Size)-offset))]
	for rest := dest; len(rest) > 0; {
		index := offset / chunkSize
		if last := f.failure.Load(); last != nil && last.index == index && time.Since(last.at) < failureTime {
			return nil, syscall.EIO
		}

		n, err := f.m.read(request, e, rest, offset)
		if err == syscall.EINTR {
			return nil, syscall.EINTR
		}
		if err != nil {
			if last := f.failure.Swap(&failure{index, time.Now()}); last != nil && time.Since(last.at) < failureTime {
				return nil, syscall.EIO // concurrent reads have one cause, which is reported
			}
			return nil, f.m.errno("read", f.path, err)
		}
		rest, offset = rest[n:], offset+int64(n)
	}
	return fuse.ReadResultData(dest), 0
}

// read copies bytes of one chunk to dest. If the fetch of another request fails, it tries one of its own.
func (m *mount) read(request context.Context, e *entry, dest []byte, offset int64) (int, error) {
	deadline := time.NewTimer(m.o.Timeout)
	defer deadline.Stop()
	for {
		c, runs := m.chunks.take(chunkKey{e.link.Cid, offset / chunkSize}, (int64(e.link.Size)+chunkSize-1)/chunkSize)
		for _, run := range runs {
			m.fetch(func(ctx context.Context, moved func()) { m.fill(ctx, e, run, moved) })
		}
		isOwn := len(runs) > 0 && runs[0][0] == c

		n, err := 0, await(request, c.done, deadline.C)
		if err == nil && c.err == nil {
			n = copy(dest, c.data[offset%chunkSize:])
		}
		m.chunks.give(c)

		switch {
		case err == syscall.ETIMEDOUT:
			return 0, m.timedOut()
		case err != nil:
			return 0, err
		case c.err == nil || isOwn:
			return n, c.err
		}
	}
}

// fill fetches consecutive chunks of a file with one call.
func (m *mount) fill(ctx context.Context, e *entry, run []*chunk, moved func()) {
	// At the end of the file it asks for one byte more, which must not exist: the size of a small file is only its folder's word.
	size, offset := int64(e.link.Size), run[0].index*chunkSize
	length := int64(len(run)) * chunkSize
	if offset+length >= size {
		length = size - offset + 1
	}
	content, err := m.source.Read(ctx, e.at, offset, length)
	if err == nil {
		defer content.Close()
	}

	for i, c := range run {
		if err == nil {
			c.data = m.chunks.buffer()[:min(chunkSize, size-c.index*chunkSize)]
			err = readChunk(content, c.data, i == len(run)-1)
			moved()
		}
		if err != nil {
			err = cmp.Or(context.Cause(ctx), err)
		}
		m.chunks.finish(c, err)
	}
}

// readChunk fills data. After the last chunk, content must end.
func readChunk(content io.Reader, data []byte, last bool) error {
	if _, err := io.ReadFull(content, data); err == io.EOF || err == io.ErrUnexpectedEOF {
		return fmt.Errorf("%w: it is smaller", errWrongSize)
	} else if err != nil || !last {
		return err
	}

	extra, err := io.Copy(io.Discard, content)
	if extra > 0 {
		return fmt.Errorf("%w: it is larger", errWrongSize)
	}
	return err
}

type chunkKey struct {
	file  cid.Cid
	index int64
}

func (k chunkKey) plus(n int64) chunkKey { return chunkKey{k.file, k.index + n} }

type chunk struct {
	chunkKey
	done chan struct{} // closed after data and err are set
	data []byte
	err  error

	// Guarded by chunks.mu:
	streak  int64 // chunks that were read in a row up to this one; 0 before its first read
	readers int
	used    uint64 // the latest chunks.clock at which it was made or read
}

// chunks are those that a mount has, or is fetching.
type chunks struct {
	max     int
	buffers sync.Pool // of *[chunkSize]byte

	mu    sync.Mutex // guards the following fields
	byKey map[chunkKey]*chunk
	clock uint64
}

func newChunks() *chunks {
	return &chunks{max: int(memsize.Fit(chunksSizeMax) / chunkSize), byKey: make(map[chunkKey]*chunk)}
}

func (s *chunks) buffer() []byte {
	if b, ok := s.buffers.Get().(*[chunkSize]byte); ok {
		return b[:]
	}
	return make([]byte, chunkSize)
}

// take returns a chunk of a file that has count of them, and keeps it until give. The caller must fill the runs: the chunk
// itself if it is new, and those that are due ahead of it.
func (s *chunks) take(key chunkKey, count int64) (c *chunk, runs [][]*chunk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clock++
	c = s.byKey[key]
	if c == nil {
		s.makeRoom()
		c = s.add(key)
		runs = [][]*chunk{{c}}
	}
	c.readers++
	c.used = s.clock
	if c.streak > 0 {
		return c, runs
	}

	c.streak = 1
	for _, before := range []*chunk{s.byKey[key.plus(-1)], s.byKey[key.plus(-2)]} { // requests may overtake each other
		if before != nil {
			c.streak = max(c.streak, before.streak+1)
		}
	}
	if passed := s.byKey[key.plus(-behindMax)]; c.streak > behindMax && passed != nil && passed.isIdle() {
		s.remove(passed)
	}

	if run := s.ahead(key, min(c.streak-1, aheadMax), count); len(run) > 0 {
		runs = append(runs, run)
	}
	return c, runs
}

// ahead adds the missing chunks in a window after key, once half of it is used up. mu is held.
func (s *chunks) ahead(key chunkKey, window, count int64) (run []*chunk) {
	next := int64(1)
	for s.byKey[key.plus(next)] != nil && next <= window {
		next++
	}
	if next > window/2+1 {
		return nil
	}
	for ; next <= window && key.index+next < count && s.byKey[key.plus(next)] == nil && s.makeRoom(); next++ {
		run = append(run, s.add(key.plus(next)))
	}
	return run
}

// add makes a chunk that is yet to be filled. mu is held.
func (s *chunks) add(key chunkKey) *chunk {
	c := &chunk{chunkKey: key, done: make(chan struct{}), used: s.clock}
	s.byKey[key] = c
	return c
}

func (c *chunk) isIdle() bool { return c.readers == 0 && notify.Closed(c.done) }

// makeRoom removes the idle chunks that were used longest ago, and reports whether another one fits then. mu is held.
func (s *chunks) makeRoom() bool {
	for len(s.byKey) >= s.max {
		var oldest *chunk
		for _, c := range s.byKey {
			if (oldest == nil || c.used < oldest.used) && c.isIdle() {
				oldest = c
			}
		}
		if oldest == nil {
			return false
		}
		s.remove(oldest)
	}
	return true
}

// remove forgets an idle chunk. mu is held.
func (s *chunks) remove(c *chunk) {
	delete(s.byKey, c.chunkKey)
	s.buffers.Put((*[chunkSize]byte)(c.data[:chunkSize]))
}

func (s *chunks) give(c *chunk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.readers--
}

// finish hands a chunk to its readers. A failed one is forgotten, so that the next read tries again.
func (s *chunks) finish(c *chunk, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.err = err
	if err != nil {
		delete(s.byKey, c.chunkKey)
	}
	close(c.done)
}
