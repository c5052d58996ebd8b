package scan

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// listed is an entry of a folder with the time at which it had been changed last when the folder
// was read. It may be gone when its turn comes, which can be hours later.
type listed struct {
	fs.DirEntry
	changed time.Time // zero if it was gone at once
}

// walkListed is filepath.WalkDir with entries that are listed.
func walkListed(root string, visit fs.WalkDirFunc) error {
	info, err := statRoot(root)
	if err != nil {
		err = visit(root, nil, err)
	} else {
		err = walkEntry(root, listed{fs.FileInfoToDirEntry(info), info.ModTime()}, visit)
	}
	if errors.Is(err, filepath.SkipDir) || errors.Is(err, filepath.SkipAll) {
		return nil
	}
	return err
}

func walkEntry(name string, d listed, visit fs.WalkDirFunc) error {
	if err := visit(name, d, nil); err != nil || !d.IsDir() {
		if d.IsDir() && errors.Is(err, filepath.SkipDir) {
			return nil
		}
		return err
	}
	entries, err := os.ReadDir(name)
	if err != nil {
		if err := visit(name, d, err); err != nil {
			if errors.Is(err, filepath.SkipDir) {
				return nil
			}
			return err
		}
	}
	changed := make([]int64, len(entries)) // nanoseconds since 1970
	for i, e := range entries {
		if info, err := e.Info(); err == nil {
			changed[i] = info.ModTime().UnixNano()
		}
	}
	for i, e := range entries {
		below := listed{DirEntry: e}
		if changed[i] != 0 {
			below.changed = time.Unix(0, changed[i])
		}
		if err := walkEntry(filepath.Join(name, e.Name()), below, visit); err != nil {
			if errors.Is(err, filepath.SkipDir) {
				break // the rest of this folder, as a file has said
			}
			return err
		}
	}
	return nil
}
