package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// Folder is a folder with a backup. Its methods are safe for concurrent use.
type Folder struct {
	dir string

	taking sync.Mutex // held by Take throughout; guards the following field
	checks checks

	mu   sync.Mutex // guards the following field: the writer of a Take's input may be calling Have
	have []Segment  // that are in the folder as the source listed them
}

// Result describes a backup after a run.
type Result struct {
	Segments   int
	Bytes      int64 // of them
	New        int   // of them, which were copied this time
	Damaged    int   // blocks that the source lacks
	Lost       int   // blocks that the backup lacks too
	KeyExposed bool  // the file system lets others read the key
}

// Open opens the folder of an older backup, or an empty one, which is made if it is missing. It checks some
// of the segments. The error is ErrNoBackup where there is anything else.
func Open(dir string) (*Folder, error) {
	f := &Folder{dir: dir}
	if err := f.open(); err != nil {
		return nil, fmt.Errorf("back up to %s: %w", dir, err)
	}
	return f, nil
}

func (f *Folder) open() error {
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return err
	}
	repo.RestrictFolder(f.dir)
	files, err := os.ReadDir(f.dir)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(files, func(e fs.DirEntry) bool { return !isLitter(e.Name()) }) {
		// The run after an interrupted one then finds an empty backup here.
		return f.writeJSON(repo.BackupName, []Segment(nil))
	}
	lock, err := f.lock()
	if err != nil {
		return err
	}
	f.scrub(readJSON[[]Segment](f.path(repo.BackupName)))
	return lock.Close()
}

// isLitter reports whether a name is one that an empty disk has once a system has formatted or mounted it.
func isLitter(name string) bool {
	return outfile.IsTemp(name) || strings.HasPrefix(name, ".Trash") || strings.HasPrefix(name, "._") || slices.Contains([]string{
		"lost+found", "System Volume Information", "$RECYCLE.BIN", ".Spotlight-V100", ".fseventsd", ".TemporaryItems",
		".DS_Store", ".snapshot", ".snapshots", ".zfs", "@eaDir", "#recycle"}, name)
}

// lock takes the folder for one run. It leaves no lock file in a folder that is no backup.
func (f *Folder) lock() (*repo.Repo, error) {
	if !repo.IsBackup(f.dir) {
		return nil, ErrNoBackup
	}
	lock, err := repo.Lock(f.dir)
	if err == nil && !repo.IsBackup(f.dir) { // a daemon has opened it as a repo meanwhile
		return nil, errors.Join(ErrNoBackup, lock.Close())
	}
	return lock, err
}

// Have lists the segments that need not come again.
func (f *Folder) Have() []Segment {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.have)
}

// Take updates the backup from the tar that Source.Write writes. An interruption at any point leaves the
// previous backup intact. With ErrDamaged the result is valid, unless it is zero: then the backup was not
// changed.
func (f *Folder) Take(r io.Reader) (res Result, err error) {
	f.taking.Lock()
	defer f.taking.Unlock()
	lock, err := f.lock()
	if err == nil {
		res, err = (&update{Folder: f}).run(r)
		err = errors.Join(err, lock.Close())
	}
	if err != nil && !errors.Is(err, ErrAttachmentsMissing) { // the source has worded that one
		return res, fmt.Errorf("back up to %s: %w", f.dir, err)
	}
	return res, err
}

// Suspect has the next run read all segments of the backup in dir, and copy the decayed ones again.
func Suspect(dir string) error {
	return outfile.Write(filepath.Join(dir, repo.BackupSuspect), nil, outfile.Options{NewMode: 0o600})
}

// path joins names, which may have slashes, to the folder's.
func (f *Folder) path(names ...string) string {
	return filepath.Join(f.dir, filepath.FromSlash(path.Join(names...)))
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// readJSON returns zero for a file that is missing or has decayed: the next run writes it again.
func readJSON[T any](path string) (zero T) {
	var v T
	if text, err := os.ReadFile(path); err != nil || json.Unmarshal(text, &v) != nil {
		return zero
	}
	return v
}

func (f *Folder) writeJSON(name string, v any) error {
	text, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		return err
	}
	return f.writeFile(name, text)
}

func (f *Folder) writeFile(name string, data []byte) error {
	if err := os.MkdirAll(f.path(path.Dir(name)), 0o700); err != nil {
		return err
	}
	return outfile.Write(f.path(name), data, outfile.Options{NewMode: 0o600})
}
