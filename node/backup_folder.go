package node

import (
	"fmt"
	"io"

	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/node/internal/backup"
)

// BackupFolder is a folder with a backup. Opening it as a node without Options.ReadOnly permanently turns it into a
// repo.
type BackupFolder struct{ folder *backup.Folder }

// BackupResult describes a backup.
type BackupResult struct {
	Segments int   `json:"segments"` // segment files
	Bytes    int64 `json:"bytes"`    // their size
	New      int   `json:"new"`      // segments copied by this run

	Damaged    int  `json:"damaged,omitempty"`     // blocks that are damaged or missing in the repo
	Lost       int  `json:"lost,omitempty"`        // blocks that the backup lacks too
	KeyExposed bool `json:"key_exposed,omitempty"` // the file system has no permissions, so others can read the private key
}

// OpenBackup opens an existing backup or an empty folder, which it creates if needed. Any other folder is
// ErrNoBackup. It verifies part of the backup, so that Have omits corrupt segments.
func OpenBackup(dir string) (*BackupFolder, error) {
	folder, err := backup.Open(dir)
	if err != nil {
		return nil, exportLocked(err)
	}
	return &BackupFolder{folder}, nil
}

// Have lists the segments that Node.Backup can omit.
func (b *BackupFolder) Have() (have []SavedSegment) {
	if b.folder != nil {
		for _, s := range b.folder.Have() {
			have = append(have, SavedSegment(s))
		}
	}
	return have
}

// Take updates the backup from the output of Node.Backup. An interruption leaves the previous backup intact. After
// ErrSourceDamaged the backup is up to date, unless the result is zero. So it is if r ends with ErrAttachmentsMissing, which Take
// returns. See also ErrBackupAhead.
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
