package badgerdb

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// Copy makes a copy of the closed database in dir, if there is one, in a temporary
// folder, with room for a memtable of such a size. It is for file systems that take
// no writes, or are full: badger must write to replay its logs. The caller removes
// the folder.
func Copy(dir string, memTableSize int64) (scratch string, err error) {
	return CopyWithSpare(dir, memTableSize)
}

// CopyWithSpare is Copy with more folders for the copy: see volume.ScratchWithSpare.
func CopyWithSpare(dir string, memTableSize int64, spare ...string) (scratch string, err error) {
	names, size, err := list(dir)
	if err != nil {
		return "", fmt.Errorf("copy database %s: %w", dir, err)
	}
	scratch, err = volume.ScratchWithSpare("p2pnode-index-*", size+memTableSize, spare...)
	if err != nil {
		return "", fmt.Errorf("copy database %s: %w", dir, err)
	}
	for _, name := range names {
		if err := copyFile(filepath.Join(scratch, name), filepath.Join(dir, name)); err != nil {
			return "", fmt.Errorf("copy database %s: %w", dir, errors.Join(err, outfile.RemoveAll(scratch)))
		}
	}
	return scratch, nil
}

// list returns the files of a database and the bytes of a copy: their holes are none there.
func list(dir string) (names []string, size int64, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, nil
	}
	if err != nil {
		return nil, 0, err
	}
	for _, e := range entries {
		if !e.Type().IsRegular() || strings.EqualFold(e.Name(), "LOCK") {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, 0, err
		}
		names, size = append(names, e.Name()), size+info.Size()
	}
	return names, size, nil
}

func copyFile(dst, src string) error {
	in, err := os.Open(src)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(dst, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = out.ReadFrom(in)
	return errors.Join(err, out.Close())
}
