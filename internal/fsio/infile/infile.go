// Package infile reads files that other programs may be writing. It detects a concurrent change but does not prevent
// one: it takes no locks and makes no copies.
//
// A file's size and timestamps are compared before and after the read. If they differ, the bytes are read again and
// compared by checksum, so appending, touching and renaming are harmless.
//
// Invariant: a Reader returns io.EOF only if the file still begins with the bytes that were read. A write that
// changes neither size nor timestamps, such as one through an old memory mapping, is not detected.
package infile

import (
	"errors"
	"hash"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/directio"
)

const (
	// smallSize is the size in bytes up to which one read gets a whole file. It is the largest
	// page size, which sysfs reports as the size of every file.
	smallSize = 64 << 10
	// tailSize is how many bytes before the end of a larger file are sampled at the start.
	tailSize = 4 << 10
	// rereadSize is the buffer of the second read, in bytes.
	rereadSize = 1 << 20

	// A write within one tick of the previous one leaves a file's times as they were.
	tickFine   = 20 * time.Millisecond // the timer of Linux and Windows
	tickCoarse = 2 * time.Second       // FAT, and others that keep whole seconds
)

// ErrChanged is a file that shrank or was rewritten while it was read.
var ErrChanged = errors.New("the file changed while it was read; try again when no program is writing it")

// Reader reads a regular file. Of a file that grows it reads the bytes that were there at the start.
type Reader struct {
	f      *os.File
	direct directio.Reader
	opened fs.FileInfo
	recent bool   // it was written so shortly before that its times prove nothing
	tail   uint32 // the checksum of its last bytes at the start

	start, offset int64
	sum           hash.Hash32 // of the bytes from start to offset
	end           error
}

// NewReader reads f from its current offset. The caller closes f.
func NewReader(f *os.File) (*Reader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	r := &Reader{f: f, opened: info, sum: newSum(), recent: isRecent(ChangeTime(info))}
	r.start, _ = f.Seek(0, io.SeekCurrent) // a file that cannot seek is at its start
	r.offset = r.start
	r.tail = r.sumOfTail()
	return r, nil
}

// newSum returns a CRC-32C. Every byte of every add passes through it, and it detects accidents at
// twice the speed of hash/maphash or xxHash.
func newSum() hash.Hash32 { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) }

// isRecent reports whether t is within one tick of now. A time without nanoseconds suggests a coarse file system.
func isRecent(t time.Time) bool {
	tick := tickFine
	if t.Nanosecond() == 0 {
		tick = tickCoarse
	}
	return time.Since(t).Abs() < tick
}

// Size is the size that the file had at the start. Files of /proc and /sys report a wrong one.
func (r *Reader) Size() int64 { return r.opened.Size() }

// Read implements io.Reader. In place of io.EOF it returns the error of Check, if there is one.
func (r *Reader) Read(p []byte) (int, error) {
	if r.end != nil {
		return 0, r.end
	}

	// A large file is read up to its size at the start. Reading then goes on, because files of /proc report too small a
	// size. If the file has grown instead, the further bytes were appended, and are dropped.
	left := r.Size() - r.offset
	limit := left
	if left <= 0 || r.Size() <= smallSize {
		limit = smallSize
	}
	n, err := r.read(p[:min(int64(len(p)), limit)])
	if n > 0 && left <= 0 && r.hasGrown() {
		n, err = 0, io.EOF
	}

	r.offset += int64(n)
	r.sum.Write(p[:n])
	if err == io.EOF {
		if changed := r.Check(); changed != nil {
			err = changed
		}
	}
	r.end = err
	return n, err
}

// read has the effect of f.Read.
func (r *Reader) read(p []byte) (int, error) {
	if !directio.Bypasses(len(p), r.Size()) {
		return r.f.Read(p)
	}
	n, err := r.direct.ReadAt(r.f, r.Size(), p, r.offset)
	if _, seekErr := r.f.Seek(int64(n), io.SeekCurrent); err == nil {
		err = seekErr
	}
	return n, err
}

// hasGrown distinguishes appended bytes from those of a file that reports too small a size.
func (r *Reader) hasGrown() bool {
	now, err := r.f.Stat()
	return err == nil && now.Size() > r.Size()
}

// Check returns ErrChanged, with the file's name, unless the bytes read so far reach the size that
// the file had at the start, and are still its content.
func (r *Reader) Check() error {
	now, err := r.f.Stat()
	if err != nil {
		return err
	}

	// Sizes and timestamps decide where they can, since the second read is expensive.
	untouched := sameVersion(now, r.opened)
	switch {
	case untouched && (r.offset > r.Size() || (r.Size() <= smallSize && isGenerated(now))):
		return nil // its size means nothing, and a second read may differ
	case r.offset < r.Size(), r.offset > r.start && now.Size() < r.offset:
		return r.changed() // the read ended early, or the file has lost bytes that were read
	case untouched && !r.recent:
		return nil
	}
	return r.reread()
}

// reread compares the file with the bytes that were read.
func (r *Reader) reread() error {
	// After an insertion ahead of the reader both reads agree, on new content cut to the old size.
	if r.sumOfTail() != r.tail {
		return r.changed()
	}
	sum, err := r.sumOf(r.start, r.offset)
	if err == nil && sum != r.sum.Sum32() {
		return r.changed()
	}
	return err
}

func (r *Reader) sumOfTail() uint32 {
	if r.Size() <= smallSize {
		return 0
	}
	sum, _ := r.sumOf(r.Size()-tailSize, r.Size()) // Read meets the same error
	return sum
}

func (r *Reader) sumOf(from, to int64) (uint32, error) {
	h := newSum()
	_, err := io.CopyBuffer(h, io.NewSectionReader(r.f, from, to-from), make([]byte, min(to-from+1, rereadSize)))
	return h.Sum32(), err
}

func (r *Reader) changed() error {
	return &fs.PathError{Op: "read", Path: r.f.Name(), Err: ErrChanged}
}

func sameVersion(a, b fs.FileInfo) bool {
	return a.Size() == b.Size() && a.ModTime().Equal(b.ModTime()) && ChangeTime(a).Equal(ChangeTime(b))
}
