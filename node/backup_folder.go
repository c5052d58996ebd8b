package node

import (
	"fmt"
	"io"

	"github.com/p2pnode/p2pnode/internal/backup"
	"github.com/p2pnode/p2pnode/internal/ctxio"
	"github.com/p2pnode/p2pnode/internal/lifetime"
)

// BackupFolder is a folder with a backup, which is a repo too. Opening it without Options.ReadOnly makes it one for good.
type BackupFolder struct{ folder *backup.Folder }

// BackupResult counts what a backup has.
type BackupResult struct {
	Segments int   `json:"segments"` // files of blocks
	Bytes    int64 `json:"bytes"`    // of them
	New      int   `json:"new"`      // of them, which were copied this time

	Damaged    int  `json:"damaged,omitempty"`     // blocks that are damaged or missing in the repo
	Lost       int  `json:"lost,omitempty"`        // blocks that the backup lacks too
	KeyExposed bool `json:"key_exposed,omitempty"` // the file system keeps no permissions, so others can read the private key
}

// OpenBackup opens the folder of an older backup, or an empty one, which is made if it is missing. The error is
// ErrNoBackup where there is anything else. It reads some of the backup, so that Have omits decayed segments.
func OpenBackup(dir string) (*BackupFolder, error) {
	folder, err := backup.Open(dir)
	if err != nil {
		return nil, exportLocked(err)
	}
	return &BackupFolder{folder}, nil
}

// Have lists the segments that need not come again.
func (b *BackupFolder) Have() (have []SavedSegment) {
	if b.folder != nil {
		for _, s := range b.folder.Have() {
			have = append(have, SavedSegment(s))
		}
	}
	return have
}

// Take reads what Node.Backup writes. Whenever it is interrupted, the backup that was there before still is.
// With ErrSourceDamaged the backup is up to date, unless the result is zero. See also ErrBackupAhead.
func (b *BackupFolder) Take(r io.Reader) (BackupResult, error) {
	switch {
	case b.folder == nil:
		return BackupResult{}, fmt.Errorf("back up: %w", lifetime.ErrZero)
	case r == nil:
		return BackupResult{}, fmt.Errorf("back up: %w", ctxio.ErrNilReader)
	}
	res, err := b.folder.Take(r)
	return BackupResult(res), exportLocked(err)
}
