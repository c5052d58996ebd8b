package fsrepo

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/gofrs/flock"
	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/storage"
)

// openState opens LevelDB under a shared lock, which conflicts with the exclusive lock of a running Kubo.
func (r *Repo) openState(dir string) error {
	r.lock = flock.New(filepath.Join(dir, "LOCK"), flock.SetFlag(os.O_RDONLY))
	switch locked, err := r.lock.TryRLock(); {
	case errors.Is(err, fs.ErrNotExist): // a copy without the file; Kubo would have made it
	case errors.Is(err, fs.ErrPermission):
		return err
	case err != nil: // Windows refuses to open the file while Kubo has it
		return fmt.Errorf("%w: %w", ErrRunning, err)
	case !locked:
		return ErrRunning
	}
	o := &opt.Options{ReadOnly: true, ErrorIfMissing: true, Strict: opt.DefaultStrict | opt.StrictJournal}
	db, err := leveldb.Open(tables(dir), o)
	if err != nil {
		o.Strict, r.TornLog = opt.DefaultStrict, true
		db, err = leveldb.Open(tables(dir), o)
	}
	if err != nil {
		return fmt.Errorf("open LevelDB in %s: %w; if Kubo has crashed, start and stop it once", dir, err)
	}
	r.db = db
	return nil
}

// tables is LevelDB's folder as a storage that cannot write. goleveldb's own creates a lock file even to read.
type tables string

var errReadOnly = errors.New("the Kubo repo is only read")

type noLock struct{}

func (noLock) Unlock() {}

func (tables) Lock() (storage.Locker, error)                   { return noLock{}, nil }
func (tables) Log(string)                                      {}
func (tables) Close() error                                    { return nil }
func (tables) SetMeta(storage.FileDesc) error                  { return errReadOnly }
func (tables) Create(storage.FileDesc) (storage.Writer, error) { return nil, errReadOnly }
func (tables) Remove(storage.FileDesc) error                   { return errReadOnly }
func (tables) Rename(_, _ storage.FileDesc) error              { return errReadOnly }

func (t tables) GetMeta() (storage.FileDesc, error) {
	text, err := readFile(filepath.Join(string(t), "CURRENT"), smallFileMax)
	if err != nil {
		return storage.FileDesc{}, err
	}
	number, err := strconv.ParseInt(strings.TrimPrefix(strings.TrimSpace(string(text)), "MANIFEST-"), 10, 64)
	if err != nil {
		return storage.FileDesc{}, errors.New("the file CURRENT is damaged; start and stop Kubo once to repair it")
	}
	return storage.FileDesc{Type: storage.TypeManifest, Num: number}, nil
}

func (t tables) List(kinds storage.FileType) (files []storage.FileDesc, _ error) {
	entries, err := readDir(string(t))
	for _, e := range entries {
		digits, extension, _ := strings.Cut(e.Name(), ".")
		kind := map[string]storage.FileType{"log": storage.TypeJournal, "ldb": storage.TypeTable}[extension]
		if number, err := strconv.ParseInt(digits, 10, 64); err == nil && kind&kinds != 0 {
			files = append(files, storage.FileDesc{Type: kind, Num: number})
		}
	}
	return files, err
}

func (t tables) Open(file storage.FileDesc) (storage.Reader, error) {
	f, _, err := open(filepath.Join(string(t), file.String()))
	if err != nil {
		return nil, err
	}
	return f, nil
}
