package extract

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/unixfs"
)

// target is the folder that a tree is merged into, or that holds a single file.
type target struct {
	outdir.Cursor
	out     string // as the user knows it
	dir     string
	lone    string // the name of a single file in dir; "" for a folder
	renamed []Renamed
	volumes map[uint64]*naming.Volume // by device

	named    bool // the user has named the single file itself
	device   bool // out is a device or a pipe
	absent   bool // dir does not exist in a dry run, and the cursor is at its nearest parent
	made     bool // by this attempt
	reopened bool // see reopen
}

// locate finds the target of a tree with that root. A link is followed only if the user has named it.
func locate(out string, root assemble.Entry, o Options) (*target, error) {
	t := &target{out: filepath.Clean(out), dir: out, volumes: make(map[uint64]*naming.Volume)}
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
		if naming.Check(o.Name) != nil {
			return nil, &TargetError{Path: t.out, IsDir: true}
		}
		t.lone = cmp.Or(o.volume, naming.VolumeAt(out)).Fit(o.Name)
		if t.lone != o.Name {
			t.renamed = []Renamed{{From: o.Name, To: t.lone}}
		}
		t.lone = naming.SpelledIn(out, t.lone)
		t.out = filepath.Join(out, t.lone)
	case root.Type == unixfs.TypeSymlink: // the link replaces out, which is therefore not followed
		t.dir, t.lone, t.named = filepath.Dir(t.out), filepath.Base(t.out), o.Named
	case err == nil && !info.Mode().IsRegular():
		t.device = true
	default: // out names the file, or a link to it
		real, err := outfile.Follow(t.out)
		if err != nil {
			return nil, err
		}
		t.dir, t.lone, t.named = filepath.Dir(real), filepath.Base(real), o.Named
	}

	// A name that the user has chosen gets no substitute.
	if name := filepath.Base(out); err != nil && naming.VolumeAt(filepath.Dir(filepath.Clean(out))).Fit(name) != name {
		return nil, fmt.Errorf("write %s: the file system does not allow that name; choose another", out)
	}
	return t, nil
}

// open opens the folder, which is made with its parents unless this is a dry run.
func (t *target) open(root assemble.Entry, dryRun bool) (err error) {
	if _, err := os.Stat(t.dir); err != nil && dryRun {
		t.dir, t.absent = outdir.Nearest(t.dir), true
	} else if err != nil {
		mode := fs.ModePerm
		if t.lone == "" {
			mode, t.made = fillMode(&root), true
		}
		if err := outdir.MakeFolders(filepath.Clean(t.dir), mode); err != nil {
			return err
		}
	}

	if t.dir, err = outdir.RealPath(t.dir); err == nil {
		err = t.Start(t.dir)
	}
	t.reopened = err == nil && !dryRun && reopen(t.Top(), &root)
	return err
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
	names, err := outdir.ReadNames(out, stagesMax+1)
	return err != nil || slices.ContainsFunc(names, func(name string) bool { return !outfile.IsStage(name) })
}
