// Package directio bypasses the page cache for large writes and for
// reads of huge files, on Linux file systems with O_DIRECT. Elsewhere it reads and writes normally.
//
// Caching data that will not be read soon costs up to a CPU second per GiB and evicts other programs' pages. Direct
// writes still need an fsync to be durable.
//
// Invariant: cached and direct writes never share a page at the same time. A partial page is filled through the cache
// before direct writes start after it.
package directio

import (
	"os"
	"sync"
)

// Writer writes to one file, which its owner closes. It is not for concurrent use.
type Writer struct {
	file   *os.File // through the page cache
	direct direct
}

// NewWriter returns a writer to f, which must be open for writing.
func NewWriter(f *os.File) *Writer {
	w := &Writer{file: f}
	w.direct.open(f)
	return w
}

// Reset makes w write to f instead. It keeps its buffer, also after Close. The zero Writer may be reset.
func (w *Writer) Reset(f *os.File) {
	_ = w.direct.close() // direct writes leave nothing to flush
	w.file = f
	w.direct.open(f)
}

// Close frees what the writer holds beside the file.
func (w *Writer) Close() error { return w.direct.close() }

// WriteAt writes bufs, one after the other, at off. It changes bufs, not what they
// hold. Less than 1 MiB goes through the page cache.
func (w *Writer) WriteAt(bufs [][]byte, off int64) error {
	var size int64
	for _, b := range bufs {
		size += int64(len(b))
	}
	return w.write(bufs, size, off)
}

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
