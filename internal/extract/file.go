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
	defer f.Close()
	if err := x.write(f, h.Size); err != nil {
		return err
	}
	return x.commit(at, f, h)
}

// file writes the current entry under name in the current folder. It is committed in the background.
func (x *extraction) file(h *tar.Header, name string) error {
	in := x.folders[len(x.folders)-1]
	at := in.placeOf(name)
	if x.staged != nil && x.staged.current.ID != 0 {
		return x.adopt(in, at, h)
	}
	if old := x.kept(at); old != nil {
		return x.spare(at, old, h, io.TeeReader(x.tree, x.progress))
	}
	o := x.options(h)
	o.NoFolderSync, o.Group = true, x.commits.group
	f, err := outfile.CreateIn(at.root, name, o)
	if err != nil {
		return err
	}
	if err := x.write(f, h.Size); err != nil {
		return errors.Join(err, f.Close())
	}
	return x.commits.start(in.pending, func() error {
		defer f.Close()
		return x.commit(at, f, h)
	})
}

// options are what was recorded of a file, without setuid, setgid and sticky.
func (x *extraction) options(h *tar.Header) outfile.Options {
	o := outfile.Options{Mode: fs.FileMode(h.Mode).Perm()}
	if !noTime(h) {
		o.ModTime = fileTime(h.ModTime)
	}
	return o
}

// commit puts the complete file f of entry h at its name. It is safe for concurrent use.
func (x *extraction) commit(at place, f *outfile.File, h *tar.Header) error {
	if old := x.kept(at); old != nil && !f.InPlace() {
		return x.spareLate(at, old, h, f)
	}
	if err := f.Commit(); err != nil {
		return err
	}
	mode := fs.FileMode(h.Mode).Perm()
	x.count(h, mode != 0 && mode&othersBits == 0 && f.Perm()&othersBits != 0)
	return nil
}

// count notes that the file h is at its name.
func (x *extraction) count(h *tar.Header, exposed bool) {
	x.commits.mu.Lock()
	defer x.commits.mu.Unlock()
	x.done.Files++
	x.done.Bytes += h.Size
	if exposed {
		x.done.Exposed++
	}
}

// write writes the current entry, of size bytes, to f.
func (x *extraction) write(f *outfile.File, size int64) error {
	if size < directSizeMin || f.InPlace() {
		_, err := io.CopyBuffer(struct{ io.Writer }{io.MultiWriter(f, x.progress)}, x.tree, x.buf)
		return err
	}
	w := directio.NewWriter(f.File)
	defer w.Close()
	buf := make([]byte, directBuffer)
	for off := int64(0); off < size; {
		n, err := io.ReadFull(x.tree, buf[:min(directBuffer, size-off)])
		if err != nil {
			return fmt.Errorf("read byte %d of %d: %w", off+int64(n), size, err)
		}
		if err := w.WriteAt([][]byte{buf[:n]}, off); err != nil {
			return err
		}
		off += int64(n)
		x.progress.Write(buf[:n])
	}
	return nil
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
