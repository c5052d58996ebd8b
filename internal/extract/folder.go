package extract

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/internal/outfile"
	"github.com/p2pnode/p2pnode/unixfs"
)

// folder is a directory that is being filled.
type folder struct {
	path   string // from the root; "" is the root
	onDisk string // path with the substitutes of renamed folders
	root   *os.Root
	lock   io.Closer         // see claim
	names  map[string]string // see taken
	links  []link
	// pending counts the commits of its entries that have not ended.
	pending *sync.WaitGroup
	header  *tar.Header // what it gets when it is complete; nil if it is the user's
	// reopened: an earlier get has finished it, and it gets its header whatever happens.
	reopened bool
	spelling *spelling // nil until it matters

	volume      volume
	renamed     map[string]bool // names in the tree that have a substitute
	substitutes map[string]bool // by the keys of anySpelling
}

// namesFolder reports whether a path ends in a separator.
func namesFolder(out string) bool { return out != "" && os.IsPathSeparator(out[len(out)-1]) }

// fillMode is the mode of a new folder until it is complete: no more open to others than h says.
func fillMode(h *tar.Header) fs.FileMode {
	return cmp.Or(fs.FileMode(h.Mode).Perm(), 0o777) | 0o700
}

// placeFolder makes the folder out unless it is there, and reports whether it did.
func placeFolder(out string, mode fs.FileMode) (made bool, err error) {
	withParents := namesFolder(out)
	if withParents {
		out = filepath.Clean(out)
	}
	info, err := os.Stat(out)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if withParents {
			if err := os.MkdirAll(filepath.Dir(out), 0o777); err != nil {
				return false, err
			}
		}
		return true, os.Mkdir(out, mode)
	case err != nil:
		return false, err
	case !info.IsDir():
		return false, &TargetError{Path: out}
	}
	return false, nil
}

// folder extracts a directory, with h as its header, to out.
func (x *extraction) folder(h *tar.Header, out string) error {
	if _, err := x.enterRoot(h, out); err != nil {
		return err
	}
	return x.leaveRoot(x.all())
}

// enterRoot makes out the current folder, for the directory h, and reports whether it has created it.
func (x *extraction) enterRoot(h *tar.Header, out string) (made bool, err error) {
	if made, err = placeFolder(out, fillMode(h)); err != nil {
		return false, err
	}
	x.done.Out = filepath.Clean(out)
	root, err := os.OpenRoot(out)
	if err != nil {
		return false, err
	}
	reopened := !made && x.reopen(root, h)
	if !made && !reopened {
		h = nil
	}
	x.push("", "", root, h)
	x.folders[0].reopened = reopened
	return made, nil
}

// leaveRoot ends the extraction of a folder, which has failed unless err is nil.
func (x *extraction) leaveRoot(err error) error {
	for i := range x.folders {
		if f := &x.folders[i]; err != nil && !f.reopened { // it is not complete
			f.header = nil
		}
	}
	return errors.Join(err, x.leave())
}

// leave leaves all folders, and waits for the commits.
func (x *extraction) leave() error {
	top := x.folders[0].pending
	err := x.pop(1)
	top.Wait()
	err = errors.Join(err, x.commits.failure(), x.finish(x.folders[0]))
	x.folders = nil
	return err
}

// enter leaves folders until parent is the current one.
func (x *extraction) enter(parent string) error {
	for i := len(x.folders) - 1; i >= 0; i-- {
		if x.folders[i].path == parent {
			return errors.Join(x.makeLinks(i+1), x.pop(i+1))
		}
	}
	return &NameError{Path: parent, What: "entry without a parent folder"}
}

func (x *extraction) push(path, onDisk string, root *os.Root, h *tar.Header) {
	x.folders = append(x.folders, folder{path: path, onDisk: onDisk, root: root, lock: claim(root), pending: new(sync.WaitGroup),
		names: make(map[string]string), header: h, volume: volume{root: root, probe: x.probe}})
}

// pop leaves the folders from number i on, which is not the root. Each is finished in the background.
func (x *extraction) pop(i int) (err error) {
	for n := len(x.folders) - 1; n >= i; n-- {
		f := x.folders[n]
		err = errors.Join(err, x.commits.start(x.folders[n-1].pending, func() error { return x.finish(f) }))
	}
	x.folders = x.folders[:i]
	return err
}

// finish syncs and closes a folder once its entries are committed. Its time is set last, because filling a
// folder changes it.
func (x *extraction) finish(f folder) error {
	f.pending.Wait()
	err := outfile.SyncFolder(f.root, x.commits.group)
	if f.header != nil && (f.reopened || !x.commits.failed.Load()) {
		err = errors.Join(err, x.restore(f.root, f.header))
	}
	return errors.Join(err, f.lock.Close(), f.root.Close())
}

func (x *extraction) mkdir(h *tar.Header, name string) error {
	if len(x.folders) >= unixfs.DirDepthMax {
		return &NameError{Path: h.Name, What: fmt.Sprintf("more than %d nested folders", unixfs.DirDepthMax)}
	}
	parent := x.folders[len(x.folders)-1].root
	err := parent.Mkdir(name, fillMode(h))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err != nil { // what is there may be a link to another place
		info, err := parent.Lstat(name)
		if err != nil {
			return err
		}
		if !info.IsDir() {
			return fmt.Errorf("extract %s: the name exists and is not a directory", h.Name)
		}
	}
	root, err := parent.OpenRoot(name)
	if err != nil {
		return err
	}
	x.push(strings.TrimSuffix(h.Name, "/"), path.Join(x.folders[len(x.folders)-1].onDisk, name), root, h)
	x.folders[len(x.folders)-1].reopened = x.reopen(root, h)
	return nil
}

// reopen lets a get write in a folder that an earlier one has finished and made read-only, as
// h says. It reports whether that was so.
func (x *extraction) reopen(root *os.Root, h *tar.Header) bool {
	mode := fs.FileMode(h.Mode).Perm() &^ x.umask
	info, err := root.Stat(".")
	if err != nil || mode == 0 || mode&0o200 != 0 || info.Mode().Perm() != mode {
		return false
	}
	return root.Chmod(".", mode|0o200) == nil
}

// restore gives a folder the mode and time that were recorded, less the umask: a stranger
// does not open it to others. A file system may lack both.
func (x *extraction) restore(root *os.Root, h *tar.Header) error {
	if at := fileTime(h.ModTime); !noTime(h) { // first, since the mode may close the folder
		if err := root.Chtimes(".", at, at); err != nil && !outfile.Unsupported(err) {
			return err
		}
	}
	if mode := fs.FileMode(h.Mode).Perm(); mode != 0 {
		if err := root.Chmod(".", mode&^x.umask); err != nil && !outfile.Unsupported(err) {
			return err
		}
	}
	return nil
}
