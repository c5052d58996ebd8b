package extract

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A Revision overwrites nothing. It moves a file out of the user's reach, into a slot in the stage, and only then looks
// at it and passes it to Base.Shelve.

// supplant is move for a Revision. Where the system can exchange two files, the name exists at every moment.
func (w *writer) supplant(s *Step, from, to outdir.Place) error {
	if err := outdir.RenameNew(from, to); !errors.Is(err, fs.ErrExist) {
		return err
	}
	if swapped, err := w.swapBySlot(s, from, to); swapped || err != nil {
		return err
	}
	if err := w.vacate(s.At, to); err != nil {
		return err
	}
	return outdir.RenameNew(from, to)
}

// vacate moves the file at p to a shelf. No rename reaches the shelves from another mount. There an unedited file
// is deleted, and any other is renamed within its folder.
func (u *update) vacate(at string, p outdir.Place) error {
	switch err := outdir.Rename(p, u.stage.Top().At(slotOf(at))); {
	case err == nil:
		return cmp.Or(u.o.Fault(), u.clearSlot(at, p))
	case !errno.Is(err, errno.OtherMount):
		return err
	case u.owns(at, p):
		return p.Remove(p.Name)
	}
	return u.moveBeside(p, p, oldTag, &u.done.Moved)
}

// owns reports whether the file at p has bytes that a Revision has written to a path. It trusts no times.
func (u *update) owns(at string, p outdir.Place) bool {
	info, err := p.Attrs()
	if err != nil {
		return false
	}
	sum, e := Checksum(p, info, u.buf), u.base.Index.entries[at]
	indexed := e != nil && e.Version.Sum == sum
	return sum != 0 && (indexed || slices.ContainsFunc(u.stage.versions[at], func(v Version) bool { return v.Sum == sum }))
}

// deleteAll deletes paths in order, until one fails.
func (w *writer) deleteAll(paths []string) error {
	for _, at := range paths {
		if err := cmp.Or(w.o.Fault(), w.delete(at)); err != nil {
			return w.target.failure(at, err)
		}
	}
	return nil
}

// delete removes a path. A folder goes only if it is empty. A file goes to a shelf if the index has a file at
// that path or a Revision has written its bytes; any other is the user's, and stays.
func (w *writer) delete(at string) error {
	p, info, err := w.target.Find(at)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}

	defer unlock(p)()
	switch e := w.base.Index.entries[at]; {
	case info.IsDir():
		outdir.RemoveFolder(p) // unless it holds foreign files
	case e != nil && e.Type != unixfs.TypeDir, w.owns(at, p):
		w.done.Deleted++
		return w.vacate(at, p)
	}
	return nil
}

// unlock makes the folder of p writable, if the sender has recorded it as read-only, until restore is called.
func unlock(p outdir.Place) (restore func()) {
	if p.Prefix == "" || !reopen(p.Folder, &assemble.Entry{Type: unixfs.TypeDir, Mode: p.Info.Mode().Perm()}) {
		return func() {}
	}
	return func() { _ = p.Chmod(".", p.Info.Mode()) }
}
