package extract

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/directio"
	"github.com/p2pnode/p2pnode/internal/outfile"
)

const (
	// copySize is how many bytes are copied at once.
	copySize = 1 << 20
	// Files of directSizeMin bytes or more bypass the page cache, directBuffer bytes at a time:
	// a large file would evict what others need, while a small one is likely to be read soon.
	directSizeMin = 64 << 20
	directBuffer  = 4 << 20
	// othersBits are the permissions of all but the owner.
	othersBits = 0o077
)

// placeFile sets x.done.Out to where a single file goes, and reports whether that is inside the folder
// out, under the name base, as with cp.
func (x *extraction) placeFile(out, base string) (inside bool, err error) {
	x.done.Out = filepath.Clean(out)
	if !namesFolder(out) {
		info, err := os.Stat(x.done.Out)
		if errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
			return false, nil
		}
	}
	if err := CheckName(base); err != nil {
		return false, &TargetError{Path: x.done.Out, IsDir: true}
	}
	if _, err := placeFolder(out, 0o777); err != nil {
		return false, err
	}
	name := fit(out, base, x.probe)
	if name != base {
		x.done.Renamed = append(x.done.Renamed, Renamed{From: base, To: name})
	}
	x.done.Out = filepath.Join(out, name)
	return true, nil
}

// loneFile writes the current entry, which is the whole tree, to the target.
func (x *extraction) loneFile(h *tar.Header) error {
	at := place{name: filepath.Base(x.done.Out), path: x.done.Out}
	if info, err := os.Lstat(at.path); x.keep != nil && (err != nil || info.Mode().IsRegular()) {
		if at.root, err = os.OpenRoot(filepath.Dir(at.path)); err != nil {
			return err
		}
		defer at.root.Close()
	}
	if old := x.kept(at); old != nil {
		return x.spare(at, old, h, io.TeeReader(x.tree, x.progress))
	}
	f, err := outfile.Create(at.path, x.options(h))
	if err != nil {
		return err
	}
	x.done.InPlace = f.InPlace()
	if folder := f.Folder(); folder != nil {
		defer claim(folder).Close()
	}
	return x.fill(at, f, h)
}

// file writes the current entry under name in the current folder.
func (x *extraction) file(h *tar.Header, name string) error {
	at := x.folders[len(x.folders)-1].placeOf(name)
	if old := x.kept(at); old != nil {
		return x.spare(at, old, h, io.TeeReader(x.tree, x.progress))
	}
	f, err := outfile.CreateIn(at.root, name, x.options(h))
	if err != nil {
		return err
	}
	return x.fill(at, f, h)
}

// options are what was recorded of a file, without setuid, setgid and sticky.
func (x *extraction) options(h *tar.Header) outfile.Options {
	o := outfile.Options{Mode: fs.FileMode(h.Mode).Perm(), NoSync: true}
	if !noTime(h) {
		o.ModTime = fileTime(h.ModTime)
	}
	return o
}

// fill writes the current entry to f and puts that at its name, or closes it.
func (x *extraction) fill(at place, f *outfile.File, h *tar.Header) error {
	defer f.Close()
	n, err := x.write(f, h.Size)
	if err != nil {
		return err
	}
	if old := x.kept(at); old != nil && !f.InPlace() {
		return x.spareLate(at, old, h, f)
	}
	if err := f.Commit(); err != nil {
		return err
	}
	if mode := fs.FileMode(h.Mode).Perm(); mode != 0 && mode&othersBits == 0 && f.Perm()&othersBits != 0 {
		x.done.Exposed++
	}
	x.done.Files++
	x.done.Bytes += n
	return nil
}

// write writes the current entry, of size bytes, to f.
func (x *extraction) write(f *outfile.File, size int64) (int64, error) {
	if size < directSizeMin || f.InPlace() {
		return io.CopyBuffer(struct{ io.Writer }{io.MultiWriter(f, x.progress)}, x.tree, x.buf)
	}
	w := directio.NewWriter(f.File)
	defer w.Close()
	buf := make([]byte, directBuffer)
	for off := int64(0); off < size; {
		n, err := io.ReadFull(x.tree, buf[:min(directBuffer, size-off)])
		if err != nil {
			return off, fmt.Errorf("read byte %d of %d: %w", off+int64(n), size, err)
		}
		if err := w.WriteAt([][]byte{buf[:n]}, off); err != nil {
			return off, err
		}
		off += int64(n)
		x.progress.Write(buf[:n])
	}
	return size, nil
}

// fileTime is the nearest time that a file can be given: package os counts the nanoseconds since
// 1970 in 64 bits, and would set some other time without an error.
func fileTime(t time.Time) time.Time {
	first, last := time.Unix(0, math.MinInt64), time.Unix(0, math.MaxInt64)
	switch {
	case t.Before(first):
		return first
	case t.After(last):
		return last
	}
	return t
}

// noTime reports whether a time was not recorded: tar has no other way to say it.
func noTime(h *tar.Header) bool { return h.ModTime.Unix() == 0 && h.ModTime.Nanosecond() == 0 }
