package directio

import (
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// directAlign is what file offsets, lengths and buffers of direct writes are
	// multiples of, in bytes: a page, and the largest sector in use.
	directAlign = 4096
	// directMin is the least that is worth a direct write, in bytes.
	directMin = 1 << 20
	// directBuffer is how much is gathered for one direct write, in bytes.
	directBuffer = 2 << 20
)

// direct is a second handle of a file, for direct writes.
type direct struct {
	file *os.File  // nil where the file system has no direct writes
	bufs [2][]byte // aligned, and nil until needed; the first is filled while the second is written
}

// open opens the file that f is, whatever its name is by now.
func (d *direct) open(f *os.File) {
	if again, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), os.O_WRONLY|unix.O_DIRECT, 0); err == nil {
		d.file = again
	}
}

func (d *direct) close() error {
	if d.file == nil {
		return nil
	}
	f := d.file
	d.file = nil
	return f.Close()
}

// write writes size bytes of bufs at off.
func (w *Writer) write(bufs [][]byte, size, off int64) error {
	if w.direct.file == nil || size < directMin {
		return gather(w.file, bufs, off)
	}
	q := queue(bufs)
	if head := -off & (directAlign - 1); head > 0 {
		if err := gather(w.file, q.take(head), off); err != nil {
			return err
		}
		off, size = off+head, size-head
	}
	whole := size &^ (directAlign - 1)
	if err := w.writePages(&q, whole, off); err != nil {
		return err
	}
	return gather(w.file, q.take(size-whole), off+whole)
}

// writePages writes size bytes of q, which are whole pages, in order. The next piece is gathered
// while the disk takes the last.
func (w *Writer) writePages(q *queue, size, off int64) error {
	last := make(chan error, 1)
	last <- nil
	for done := int64(0); done < size; {
		p, at := w.direct.next(q, size-done), off+done
		if err := <-last; err != nil {
			return err
		}
		done += int64(len(p))
		if done == size {
			return w.writeDirect(p, at)
		}
		go func() { last <- w.writeDirect(p, at) }()
	}
	return nil
}

// next takes up to most bytes off the queue, for one write: from where they are, if that is
// aligned, as all large buffers that Go allocates are; else they are gathered.
func (d *direct) next(q *queue, most int64) []byte {
	first := (*q)[0]
	n := min(int64(len(first)), most) &^ (directAlign - 1)
	if n >= directMin && isAligned(first) {
		return q.take(n)[0]
	}
	d.bufs[0], d.bufs[1] = d.bufs[1], d.bufs[0]
	if d.bufs[0] == nil {
		d.bufs[0] = alignedBuffer(directBuffer)
	}
	return d.bufs[0][:q.copyTo(d.bufs[0][:min(most, directBuffer)])]
}

// writeDirect falls back for good where the file system takes the flag at
// opening and refuses it here.
func (w *Writer) writeDirect(p []byte, off int64) error {
	if w.direct.file != nil {
		_, err := w.direct.file.WriteAt(p, off)
		if !errors.Is(err, unix.EINVAL) {
			return err
		}
		w.direct.file.Close() // nothing was written by it
		w.direct.file = nil
	}
	_, err := w.file.WriteAt(p, off)
	return err
}

func isAligned(b []byte) bool { return uintptr(unsafe.Pointer(&b[0]))&(directAlign-1) == 0 }

func alignedBuffer(size int) []byte {
	b := make([]byte, size+directAlign)
	skip := -uintptr(unsafe.Pointer(&b[0])) & (directAlign - 1)
	return b[skip:][:size:size]
}
