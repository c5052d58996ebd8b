package scan

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// listed is a folder's entry with its modification time as of the listing. The entry may be gone when the walk reaches
// it, which can be hours later.
type listed struct {
	fs.DirEntry
	changed time.Time // zero if it was gone at once
	target  string    // the real path, if the entry stands for the target of a symbolic link
}

// walkListed is filepath.WalkDir, except that each fs.DirEntry is a listed, and that it follows links if s says so.
func walkListed(s Source, visit fs.WalkDirFunc) error {
	root := s.Path
	info, err := statRoot(root)
	if err != nil {
		err = visit(root, nil, err)
	} else {
		err = walkEntry(s, root, listed{DirEntry: fs.FileInfoToDirEntry(info), changed: info.ModTime()}, visit)
	}
	if errors.Is(err, filepath.SkipDir) || errors.Is(err, filepath.SkipAll) {
		return nil
	}
	return err
}

// walkEntry visits d and everything below it. As in filepath.WalkDir, a folder that cannot be read is visited a second
// time, with the error.
func walkEntry(s Source, name string, d listed, visit fs.WalkDirFunc) error {
	if s.Dereference && d.Type() == fs.ModeSymlink {
		d = dereferenced(s.Path, name, d)
	}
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

	// Take all times before visiting any entry, since a removed file can no longer tell how old it was.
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
		if err := walkEntry(s, filepath.Join(name, e.Name()), below, visit); err != nil {
			if errors.Is(err, filepath.SkipDir) {
				break // the visit of a file has asked to skip the rest of this folder
			}
			return err
		}
	}
	return nil
}
