package node

import (
	"fmt"
	"io"

	"github.com/p2pnode/p2pnode/internal/ctxio"
	"github.com/p2pnode/p2pnode/internal/lifetime"
	"github.com/p2pnode/p2pnode/internal/repo"
)

// ErrNoBackup means a folder that holds something else than a backup.
var ErrNoBackup = repo.ErrNoBackup

// BackupFolder is a folder with a backup, which is a repo as long as nobody opens it. Then it is one for good.
type BackupFolder struct{ folder *repo.BackupFolder }

// BackupResult counts what a backup has.
type BackupResult struct {
	Segments int   `json:"segments"` // files of blocks
	Bytes    int64 `json:"bytes"`    // of them
	New      int   `json:"new"`      // of them, which were copied this time
}

// OpenBackup opens the folder of an older backup, or an empty one, which is made if it is missing. The error is
// ErrNoBackup where there is anything else.
func OpenBackup(dir string) (*BackupFolder, error) {
	folder, err := repo.OpenBackup(dir)
	if err != nil {
		return nil, err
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
func (b *BackupFolder) Take(r io.Reader) (BackupResult, error) {
	switch {
	case b.folder == nil:
		return BackupResult{}, fmt.Errorf("back up: %w", lifetime.ErrZero)
	case r == nil:
		return BackupResult{}, fmt.Errorf("back up: %w", ctxio.ErrNilReader)
	}
	res, err := b.folder.Take(r)
	return BackupResult(res), err
}
