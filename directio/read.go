package directio

import (
	"os"
	"sync"
)

// Reader reads any files, the largest past the page cache. The zero value works, and is safe for concurrent use.
type Reader struct {
	buffers sync.Pool // of *[]byte, aligned
}

// ReadAt has the effect of f.ReadAt, for a regular file of fileSize bytes.
func (r *Reader) ReadAt(f *os.File, fileSize int64, p []byte, off int64) (int, error) {
	if Bypasses(len(p), fileSize) && r.readDirect(f, p, off) {
		return len(p), nil
	}
	return f.ReadAt(p, off)
}
