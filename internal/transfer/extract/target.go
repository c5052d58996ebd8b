package extract

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs"
)

// target is the folder that a tree is merged into, or that holds a single file.
type target struct {
	cursor
	out     string // as the user knows it
	dir     string
	lone    string // the name of a single file in dir; "" for a folder
	renamed []Renamed
	volumes map[uint64]*volume // by device

	device   bool // out is a device or a pipe
	absent   bool // dir does not exist in a dry run, and the cursor is at its nearest parent
	made     bool // by this attempt
	reopened bool // see folder.reopen
}

// locate finds the target of a tree with that root. A link is followed only if the user has named it.
func locate(out string, root assemble.Entry, o Options) (*target, error) {
	t := &target{out: filepath.Clean(out), dir: out, volumes: make(map[uint64]*volume)}
	info, err := os.Stat(t.out)
	isDir := err == nil && info.IsDir()
	endsInSeparator := out != "" && os.IsPathSeparator(out[len(out)-1])
	wantsDir := root.Type == unixfs.TypeDir || endsInSeparator

	switch {
	case wantsDir && err == nil && !isDir:
		return nil, &TargetError{Path: t.out}
	case root.Type == unixfs.TypeDir: // the tree is merged into out
	case root.Type == unixfs.TypeSymlink && !o.Symlinks:
		return nil, &LinkError{Path: t.out, Target: string(root.Target)}
	case wantsDir || isDir: // a single file goes into out, under its own name
		if CheckName(o.Name) != nil {
			return nil, &TargetError{Path: t.out, IsDir: true}
		}
		t.lone = cmp.Or(o.volume, volumeAt(out)).fit(o.Name)
		if t.lone != o.Name {
			t.renamed = []Renamed{{From: o.Name, To: t.lone}}
		}
		t.lone = spelledIn(out, t.lone)
		t.out = filepath.Join(out, t.lone)
	case root.Type == unixfs.TypeSymlink: // the link replaces out, which is therefore not followed
		t.dir, t.lone = filepath.Dir(t.out), filepath.Base(t.out)
	case err == nil && !info.Mode().IsRegular():
		t.device = true
	default: // out names the file, or a link to it
		real, err := outfile.Follow(t.out)
		if err != nil {
			return nil, err
		}
		t.dir, t.lone = filepath.Dir(real), filepath.Base(real)
	}

	// A name that the user has chosen gets no substitute.
	if name := filepath.Base(out); err != nil && volumeAt(filepath.Dir(filepath.Clean(out))).fit(name) != name {
		return nil, fmt.Errorf("write %s: the file system does not allow that name; choose another", out)
	}
	return t, nil
}

// open opens the folder, which is made with its parents unless this is a dry run.
func (t *target) open(root assemble.Entry, dryRun bool) (err error) {
	if _, err := os.Stat(t.dir); err != nil && dryRun {
		t.dir, t.absent = nearest(t.dir), true
	} else if err != nil {
		mode := fs.ModePerm
		if t.lone == "" {
			mode, t.made = fillMode(&root), true
		}
		if err := makeFolders(filepath.Clean(t.dir), mode); err != nil {
			return err
		}
	}

	if t.dir, err = realPath(t.dir); err == nil {
		err = t.start(t.dir)
	}
	t.reopened = err == nil && !dryRun && t.top().reopen(&root)
	return err
}

// makeFolders is a durable os.MkdirAll, which gives the mode to the last folder alone.
func makeFolders(dir string, mode fs.FileMode) error {
	if parent := filepath.Dir(dir); nearest(parent) != parent {
		if err := makeFolders(parent, fs.ModePerm); err != nil {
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

// nearest returns path, or its nearest parent that exists.
func nearest(path string) string {
	for {
		if _, err := os.Stat(path); err == nil || filepath.Dir(path) == path {
			return path
		}
		path = filepath.Dir(path)
	}
}

// realPath returns an absolute path without links. Links go first, since ".." leads up from a link's target.
func realPath(path string) (string, error) {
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

// shown returns a path on disk as a Result has it.
func (t *target) shown(at string) string {
	switch t.lone {
	case "":
		return at
	case at:
		return t.out
	}
	return filepath.Join(t.dir, at)
}

// writeOp marks an error that names the user's file.
const writeOp = "save"

// failure makes an error of the system name the user's file, instead of a part in the stage.
func (t *target) failure(at string, err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok && e.Op != writeOp {
		if t.lone != "" {
			at = ""
		}
		cause := e.Err
		if IsFailedSync(e) {
			cause = syncError{cause}
		}
		return &fs.PathError{Op: writeOp, Path: filepath.Join(t.out, at), Err: cause}
	}
	return err
}

// syncError is the cause of a failed sync, which is reported as a failed write.
type syncError struct{ error }

func (e syncError) Unwrap() error { return e.error }

// IsFailedSync reports whether err is that of a sync.
func IsFailedSync(err error) bool {
	e, ok := errors.AsType[*fs.PathError](err)
	return ok && (e.Op == "sync" || errors.As(e, new(syncError)))
}

// HasOlder reports whether out may hold an older copy of a download: it is a file, or a folder, that is not
// known to be empty.
func HasOlder(out string) bool {
	info, err := os.Stat(out)
	if err != nil || !info.IsDir() {
		return err == nil && info.Mode().IsRegular() && info.Size() > 0
	}
	names, err := readNames(out, stagesMax+1)
	return err != nil || slices.ContainsFunc(names, func(name string) bool { return !outfile.IsStage(name) })
}

// namesIn returns up to n names of a folder that can be read, or all if n is 0.
func namesIn(dir string, n int) []string {
	names, _ := readNames(dir, n)
	return names
}

func readNames(dir string, n int) ([]string, error) {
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
