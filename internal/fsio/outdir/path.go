package outdir

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// MakeFolders is a durable os.MkdirAll, which gives the mode to the last folder alone.
func MakeFolders(dir string, mode fs.FileMode) error {
	if parent := filepath.Dir(dir); Nearest(parent) != parent {
		if err := MakeFolders(parent, fs.ModePerm); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, mode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	parent, err := os.Open(filepath.Dir(dir))
	if errors.Is(err, fs.ErrPermission) {
		return nil // a drop box cannot be read
	}
	if err != nil {
		return err
	}
	return errors.Join(outfile.SyncFolder(parent), parent.Close())
}

// Nearest returns path, or its nearest parent that exists.
func Nearest(path string) string {
	for {
		if _, err := os.Stat(path); err == nil || filepath.Dir(path) == path {
			return path
		}
		path = filepath.Dir(path)
	}
}

// RealPath returns an absolute path without links. Links go first, since ".." leads up from a link's target.
func RealPath(path string) (string, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil || filepath.IsAbs(path) {
		return path, err
	}
	here, err := os.Getwd()
	if err == nil {
		here, err = filepath.EvalSymlinks(here)
	}
	return filepath.Join(here, path), err
}

// Resolve returns the absolute path without links that a path has, or will have once it is made.
func Resolve(path string) (string, error) {
	path = filepath.Clean(path)
	existing := Nearest(path)
	real, err := RealPath(existing)
	rest, relErr := filepath.Rel(existing, path)
	return filepath.Join(real, rest), cmp.Or(err, relErr)
}

// Within reports whether path is dir or lies below it. Both are absolute and have no links.
func Within(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// NamesIn returns up to n names of a folder that can be read, or all if n is 0.
func NamesIn(dir string, n int) []string {
	names, _ := ReadNames(dir, n)
	return names
}

// ReadNames is NamesIn with the error.
func ReadNames(dir string, n int) ([]string, error) {
	f, err := os.OpenFile(dir, os.O_RDONLY|readFlags, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names, err := f.Readdirnames(n)
	if err == io.EOF {
		return nil, nil
	}
	return names, err
}
