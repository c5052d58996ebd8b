package fsrepo

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/p2pnode/p2pnode/internal/base/errno"
)

// open opens a regular file or a folder for reading. Anything else is refused: a pipe would block for ever.
func open(path string) (*os.File, fs.FileInfo, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode().IsRegular() && !info.IsDir() {
		return nil, nil, fmt.Errorf("open %s: not a regular file", path)
	}
	f, err := os.OpenFile(path, os.O_RDONLY|noAccessTime, 0)
	if errors.Is(err, fs.ErrPermission) { // only the owner may keep the access time
		f, err = os.Open(path)
	}
	return f, info, err
}

func readFile(path string, sizeMax int64) ([]byte, error) {
	f, info, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info.Size() > sizeMax {
		return nil, fmt.Errorf("read %s: its %d bytes exceed the limit of %d", path, info.Size(), sizeMax)
	}
	data := make([]byte, info.Size())
	_, err = io.ReadFull(f, data)
	return data, err
}

func readDir(path string) ([]fs.DirEntry, error) {
	f, _, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.ReadDir(0)
}

// isAbsent reports whether a path leads to nothing, also because a part of it is a file.
func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errno.Is(err, errno.NotFolder)
}
