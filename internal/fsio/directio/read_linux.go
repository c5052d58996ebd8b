package directio

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// memoryShare: a file larger than a quarter of the memory would evict other programs' pages, and its own before they are
// read again. PostgreSQL draws the same line for its scans.
const memoryShare = 4

// Bypasses reports whether ReadAt reads size bytes of a file of fileSize bytes past the page cache. A smaller read needs
// the kernel's readahead.
func Bypasses(size int, fileSize int64) bool {
	var system unix.Sysinfo_t
	return size >= directMin && unix.Sysinfo(&system) == nil && uint64(fileSize) > uint64(system.Totalram)*uint64(system.Unit)/memoryShare
}

// readDirect reports whether it has filled p. If not, an ordinary read finds the cause.
func (r *Reader) readDirect(f *os.File, p []byte, off int64) bool {
	again, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return false
	}
	defer again.Close()
	head := int(off & (directAlign - 1))
	size := (head + len(p) + directAlign - 1) &^ (directAlign - 1)
	if size == len(p) && isAligned(p) {
		_, err := again.ReadAt(p, off)
		return err == nil
	}
	buf, ok := r.buffers.Get().(*[]byte)
	if !ok || len(*buf) < size {
		buf = new(alignedBuffer(size))
	}
	defer r.buffers.Put(buf)
	if _, err := again.ReadAt((*buf)[:size], off-int64(head)); err != nil {
		return false
	}
	copy(p, (*buf)[head:])
	return true
}
