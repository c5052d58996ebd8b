package outdir

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// A Place is a name in a folder.
type Place struct {
	*Folder
	Name string
}

// Path returns the path of the place, for messages and for other processes.
func (p Place) Path() string { return filepath.Join(p.Abs, p.Name) }

// Attrs returns the attributes of the file at the place. It does not follow a link.
func (p Place) Attrs() (fs.FileInfo, error) { return p.Lstat(p.Name) }

// OpenRead opens the file at the place for reading. It does not wait for a pipe.
func (p Place) OpenRead() (*os.File, error) { return p.OpenFile(p.Name, os.O_RDONLY|readFlags, 0) }

// SetTime sets the file's time in Unix seconds and nanoseconds, or the nearest that package os can express. A volume
// without times is no error.
func (p Place) SetTime(seconds, nanoseconds int64) error {
	const secondsMax = min(math.MaxInt64/int64(time.Second)-1, math.MaxInt) // 2038 on 32-bit systems
	t := time.Unix(min(max(seconds, -secondsMax), secondsMax), nanoseconds)
	if err := p.Chtimes(p.Name, t, t); !outfile.Unsupported(err) {
		return err
	}
	return nil
}

// OpenOwn opens an unfinished file for reading and writing, even if it has a read-only mode already.
func OpenOwn(p Place, flag int) (*os.File, error) {
	f, err := p.OpenFile(p.Name, os.O_RDWR|readFlags|flag, 0o600)
	if errors.Is(err, fs.ErrPermission) && p.Chmod(p.Name, 0o600) == nil {
		return p.OpenFile(p.Name, os.O_RDWR|readFlags|flag, 0o600)
	}
	return f, err
}

// RenameNew renames unless the new name exists.
func RenameNew(from, to Place) error {
	err := renameExclusive(from, to)
	if !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if _, err := to.Attrs(); !errors.Is(err, fs.ErrNotExist) {
		return cmp.Or(err, fs.ErrExist)
	}
	return Rename(from, to)
}
