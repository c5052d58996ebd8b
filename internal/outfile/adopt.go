package outfile

import (
	"io"
	"os"
	"path/filepath"
)

// Adopt is CreateIn for a file that is written already: Commit moves it from one path in root to another. Its
// permissions can only be narrowed. Close leaves it where it is.
func Adopt(root *os.Root, from, to string, o Options) (*File, error) {
	f := &File{o: o, root: root, name: to, temp: from, adopted: true}
	err := f.findOld()
	if err != nil {
		return nil, err
	}
	if f.File, err = root.OpenFile(from, os.O_WRONLY, 0); err != nil {
		return nil, err
	}
	return f, nil
}

// copyAcross commits an adopted file whose name is on another mount.
func (f *File) copyAcross() error {
	from, err := f.Written()
	if err != nil {
		return err
	}
	defer from.Close()
	dir, err := f.root.OpenRoot(filepath.Dir(f.name))
	if err != nil {
		return err
	}
	defer dir.Close()
	to, err := CreateIn(dir, filepath.Base(f.name), f.o)
	if err != nil {
		return err
	}
	defer to.Close()
	if _, err := io.Copy(to.File, from); err != nil {
		return err
	}
	err = to.Commit()
	f.perm = to.perm
	return err
}
