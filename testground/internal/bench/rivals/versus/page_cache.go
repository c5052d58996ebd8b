package main

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// evict removes the files below root from the page cache.
func evict(ctx context.Context, root string) error {
	if err := settle(ctx); err != nil {
		return err
	}
	return eachFile(root, dropPages)
}

// preload reads the files below root into the page cache.
func preload(root string) error {
	return eachFile(root, func(f *os.File) error {
		_, err := io.Copy(io.Discard, f)
		return err
	})
}

// eachFile opens the files below root in turn. Running daemons may remove some meanwhile.
func eachFile(root string, use func(*os.File) error) error {
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		var f *os.File
		if err == nil && d.Type().IsRegular() {
			f, err = os.Open(path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if f == nil {
			return err
		}
		defer f.Close()
		return use(f)
	})
}
