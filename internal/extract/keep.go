package extract

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"io"
	"io/fs"
	"os"
	"path"

	"github.com/p2pnode/p2pnode/internal/outfile"
)

// place is where an entry goes: a name in a folder, and its path for the user.
type place struct {
	root       *os.Root // nil where nothing is kept
	name, path string
}

// placeOf is the place of name in the open folder f.
func (f *folder) placeOf(name string) place { return place{f.root, name, path.Join(f.onDisk, name)} }

// kept returns the file or link at a place if it must not be replaced, and otherwise nil.
func (x *extraction) kept(at place) fs.FileInfo {
	if x.keep == nil || at.root == nil {
		return nil
	}
	info, err := at.root.Lstat(at.name)
	if err != nil || !x.keep(info) {
		return nil
	}
	return info
}

// spare leaves the existing file old in place of the entry h, whose bytes are content. The entry
// counts as written if the two are equal, and is reported otherwise.
func (x *extraction) spare(at place, old fs.FileInfo, h *tar.Header, content io.Reader) error {
	if old.Mode().IsRegular() && old.Size() == h.Size {
		want, err := digest(content)
		if err != nil {
			return err
		}
		if got, err := digestOf(at); err == nil && bytes.Equal(got, want) {
			x.count(h, false)
			return nil
		}
	}
	x.noteKept(at)
	return nil
}

// noteKept reports that the entry for a place was not written.
func (x *extraction) noteKept(at place) {
	x.commits.mu.Lock()
	defer x.commits.mu.Unlock()
	x.done.Kept = append(x.done.Kept, at.path)
}

// spareLate is spare for a file that has appeared while the entry was written to f.
func (x *extraction) spareLate(at place, old fs.FileInfo, h *tar.Header, f *outfile.File) error {
	written, err := f.Written()
	if err != nil {
		return err
	}
	defer written.Close()
	return x.spare(at, old, h, written)
}

func digestOf(at place) ([]byte, error) {
	f, err := at.root.Open(at.name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return digest(f)
}

func digest(r io.Reader) ([]byte, error) {
	sum := sha256.New()
	_, err := io.Copy(sum, r)
	return sum.Sum(nil), err
}
