package outfile

import (
	"bytes"
	"cmp"
	"os"

	"github.com/p2pnode/p2pnode/internal/fsio/directio"
)

const (
	// Files of DirectSizeMin bytes or more bypass the page cache: a large file would evict the pages of other
	// programs, while a small one is likely to be read soon.
	DirectSizeMin = 64 << 20
	// holeSize is the unit of holes in bytes. Smaller ones would fragment a file.
	holeSize = 16 << 10
)

// Sparse writes a file in any order, with holes for its runs of zeros. It keeps its buffer from one file to the next.
type Sparse struct {
	direct directio.Writer
	file   *os.File
	size   int64
	blank  bool
}

// Reset starts a file that will have size bytes. blank says that it reads as zeros so far.
func (s *Sparse) Reset(f *os.File, size int64, blank bool) {
	s.file, s.size, s.blank = f, size, blank
	if size >= DirectSizeMin {
		s.direct.Reset(f)
	}
}

// Close leaves the file open.
func (s *Sparse) Close() error { return s.direct.Close() }

// WriteAt writes bufs, one after the other, at off.
func (s *Sparse) WriteAt(bufs [][]byte, off int64) (err error) {
	// Data is collected until a hole interrupts it, so that adjacent pieces are written together. Zeros count as data
	// if no hole can be punched and the file may have other bytes there.
	var data [][]byte // from start
	start := off
	for _, b := range bufs {
		for len(b) > 0 {
			n, zeros := nextRun(b)
			if zeros && (punch(s.file, off, int64(n)) || s.blank) {
				err, data, start = cmp.Or(err, s.write(data, start)), nil, off+int64(n)
			} else {
				data = append(data, b[:n])
			}
			b, off = b[n:], off+int64(n)
		}
	}

	if start == s.size { // the file ends in a hole
		return cmp.Or(err, s.file.Truncate(s.size))
	}
	return cmp.Or(err, s.write(data, start))
}

// nextRun returns the length of the hole or the data at the start of b.
func nextRun(b []byte) (n int, zeros bool) {
	isHole := func(b []byte) bool { return len(b) >= holeSize && IsZero(b[:holeSize]) }
	for n, zeros = holeSize, isHole(b); n < len(b) && isHole(b[n:]) == zeros; {
		n += holeSize
	}
	return min(n, len(b)), zeros
}

func (s *Sparse) write(bufs [][]byte, off int64) error {
	if s.size >= DirectSizeMin && len(bufs) > 0 {
		return s.direct.WriteAt(bufs, off)
	}
	for _, b := range bufs {
		if _, err := s.file.WriteAt(b, off); err != nil {
			return err
		}
		off += int64(len(b))
	}
	return nil
}

// IsZero reports whether b holds only zeros.
func IsZero(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	return b[0] == 0 && bytes.Equal(b[1:], b[:len(b)-1])
}
